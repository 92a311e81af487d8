package turn

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSealedPrintsNeedTheirSecret(t *testing.T) {
	sealer := NewSealer("a secret")
	for _, json := range parse("question Reply tool") {
		stored, resent := Fingerprint(json), Fingerprint(parse("version")[0])
		sealed := sealer.Seal(stored, resent)
		require.NotEqual(t, sealed, sealer.Seal(stored, resent), "equal messages must not look alike")

		opened, version := NewSealer("a secret").Open(&sealed)
		stored.arguments = 0
		stored.wordsHash, stored.letters, resent.wordsHash, resent.letters = 0, 0, 0, 0 // they are never stored
		require.Equal(t, stored, opened)
		require.Equal(t, resent, version)

		for _, other := range []string{"another secret", ""} {
			opened, version = NewSealer(other).Open(&sealed)
			require.True(t, opened.IsBlank() && version.IsBlank())
		}
	}
}

// TestStoredPrintsStillMatch fails if the fingerprints change. Change sealLabel with them.
func TestStoredPrintsStillMatch(t *testing.T) {
	messages := parse("question Reply tool")
	for i, stored := range []string{
		"6e482e22b074b25953ddfaf41745a0b9a237f92e2939603a41efc8dc9028170f3c29af1b8263a0837f0e59550cbb2b5f",
		"b164385a1c6769f49a5b0ff09d7e75a5c6d58d848ff912865e8545eace69f36966955430fd94f02349f79e37c4635fce",
	} {
		sealed, err := hex.DecodeString(stored)
		require.NoError(t, err)
		first, second := NewSealer("a secret").Open((*Sealed)(sealed))
		require.Equal(t, Fingerprint(messages[2*i]).hash, first.hash)
		require.Equal(t, Fingerprint(messages[2*i+1]).hash, second.hash)
	}
}
