package s3

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// fakeSource always wants a refresh.
type fakeSource struct {
	credentials.Static
	err   error
	calls int
}

func (s *fakeSource) IsExpired() bool { return true }

func (s *fakeSource) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	s.calls++
	return s.Value, s.err
}

func TestKeysOutliveFailedRefreshesUntilTheyExpire(t *testing.T) {
	now := time.Unix(1000, 0)
	role := &fakeSource{}
	role.Value = credentials.Value{AccessKeyID: "first", SecretAccessKey: "secret", Expiration: now.Add(time.Minute)}
	keys := credentials.New(&keyChain{sources: []keySource{{"the role", role}}, now: func() time.Time { return now }})
	want := func(id string, calls int) {
		t.Helper()
		got, err := keys.GetWithContext(nil)
		require.NoError(t, err)
		require.Equal(t, id, got.AccessKeyID)
		require.Equal(t, calls, role.calls)
	}
	want("first", 1)
	role.err = errors.New("throttled")
	want("first", 2)
	want("first", 2)
	now = now.Add(59 * time.Second)
	want("first", 3)

	now = now.Add(time.Second)
	_, err := keys.GetWithContext(nil)
	require.ErrorContains(t, err, "the role: throttled")

	role.err = nil
	role.AccessKeyID = "second"
	want("second", 5)
}

func TestStoreWithoutKeysIsStillUsable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(file, []byte("[default]\nrole_arn = arn:aws:iam::1:role/chats\n"), 0o600))
	profile := &credentials.FileAWSCredentials{Filename: file, Profile: "default"}
	chain := &keyChain{sources: []keySource{{"the profile", profile}}, now: time.Now}
	got, err := chain.Retrieve()
	require.NoError(t, err)
	require.True(t, got.SignerType.IsAnonymous())
	require.Contains(t, chain.advice(), "role_arn is not supported")
}

func TestProfileKeysOutliveABrokenFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	profile := &credentials.FileAWSCredentials{Filename: file, Profile: "default"}
	keys := credentials.New(&keyChain{sources: []keySource{{"the profile", profile}}, now: time.Now})
	f := func(text, secret string) {
		t.Helper()
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		got, err := keys.GetWithContext(nil)
		require.NoError(t, err)
		require.Equal(t, secret, got.SecretAccessKey)
	}
	const head = "[default]\naws_access_key_id = id\n"
	f(head+"aws_secret_access_key = one\n", "one")
	f("", "one")
	f("[defa", "one")
	f(head, "one")
	f(head+"aws_secret_access_key = two\n", "two")
}

func TestGivenKeysAreReadAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var current Keys
		var broken, reported error
		keys := credentials.New(newGivenKeys(&Config{
			Access: "id", Secret: "one",
			CurrentKeys: func() (Keys, error) { return current, broken },
			LoginRead:   func(err error) { reported = err },
		}))
		want := func(secret, session string) {
			t.Helper()
			time.Sleep(rereadKeysAfter)
			got, err := keys.GetWithContext(nil)
			require.NoError(t, err)
			require.Equal(t, []string{secret, session}, []string{got.SecretAccessKey, got.SessionToken})
			require.Equal(t, broken, reported)
		}
		broken = errors.New("the file is empty")
		want("one", "")
		current, broken = Keys{"id", "two", "token"}, nil
		want("two", "token")
		current, broken = Keys{}, errors.New("the file is gone")
		want("two", "token")
	})
}
