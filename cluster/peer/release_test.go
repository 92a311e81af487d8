package peer

import (
	"bytes"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

const fullStop = "stop all nodes"

func partyOf(release byte) *party {
	p := partyWith(newSecret)
	p.build = releases{release, release - 1}
	return p
}

func TestOnlyNeighboringReleasesConnect(t *testing.T) {
	for dialer := byte(Release); dialer < Release+3; dialer++ {
		for acceptor := byte(Release); acceptor < Release+3; acceptor++ {
			_, dialErr, acceptErr := meet(dialing(partyOf(dialer), laneData), accepting(partyOf(acceptor)))
			for _, err := range []error{dialErr, acceptErr} {
				if max(dialer, acceptor)-min(dialer, acceptor) <= 1 {
					require.NoError(t, err, "%d dials %d", dialer, acceptor)
				} else {
					require.ErrorContains(t, err, fullStop, "%d dials %d", dialer, acceptor)
				}
			}
		}
	}
}

// acceptingUnnamed is the acceptor of the releases up to 0.12.
func acceptingUnnamed(abilities byte) end {
	return func(c io.ReadWriter) error {
		hello, _ := expect(c, kindHello)
		challenge := slices.Concat([]byte(magic), []byte{protocolVersion}, make([]byte, nonceSize), []byte{abilities})
		_, _ = c.Write(appendFrame(nil, kindChallenge, challenge))
		proof, _ := expect(c, kindProof)
		if !bytes.Equal(proof, proofOf([]byte(newSecret), "dialer", hello, challenge)) {
			return errSecret
		}
		own := greeting{lane: laneData}
		said := own.append([]byte{byte(welcome)})
		_, err := c.Write(appendFrame(nil, kindWelcome, slices.Concat(said, proofOf([]byte(newSecret), "acceptor", hello, challenge, said))))
		return err
	}
}

// dialingUnnamed is their dialer.
func dialingUnnamed(c io.ReadWriter) error {
	hello := (&greeting{lane: laneData}).append(nil)
	_, _ = c.Write(appendFrame(nil, kindHello, hello))
	challenge, _ := expect(c, kindChallenge)
	if err := checkMagic(challenge); err != nil {
		return err
	}
	_, _ = c.Write(appendFrame(nil, kindProof, proofOf([]byte(newSecret), "dialer", hello, challenge)))
	body, err := expect(c, kindWelcome)
	if err == nil && verdict(body[0]) != welcome {
		return refusedError(body[0])
	}
	return err
}

func TestReleasesThatNameNone(t *testing.T) {
	const of12, of10 = abilityApart | abilityLarge | abilityTwoProofs, abilityApart | abilityLarge

	_, dialErr, acceptErr := meet(dialing(partyOf(13), laneData), acceptingUnnamed(of12))
	require.NoError(t, dialErr)
	require.NoError(t, acceptErr)
	_, dialErr, acceptErr = meet(dialingUnnamed, accepting(partyOf(13)))
	require.NoError(t, dialErr)
	require.NoError(t, acceptErr)

	_, dialErr, _ = meet(dialing(partyOf(14), laneData), acceptingUnnamed(of12))
	require.ErrorContains(t, dialErr, fullStop)
	_, dialErr, _ = meet(dialing(partyOf(13), laneData), acceptingUnnamed(of10))
	require.ErrorContains(t, dialErr, "0.10 or earlier")
	require.Equal(t, RejectedRelease, rejectionOf(dialErr).Reason)

	warned := partyOf(13)
	warned.isAncient = func(Hello) bool { return true }
	_, dialErr, acceptErr = meet(dialingUnnamed, accepting(warned))
	require.ErrorContains(t, dialErr, "upgrade")
	require.ErrorContains(t, acceptErr, fullStop)
}
