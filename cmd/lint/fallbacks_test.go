package lint

import (
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/cluster/peer"
)

// fallbackMark is in the comment of code that only serves the nodes of an earlier release.
var fallbackMark = regexp.MustCompile(`Fallback for (?:0\.(\d+))?`)

// expiredFallbacks returns the marks in a comment that name no release, or one before oldest.
func expiredFallbacks(comment string, oldest int) (marks []string) {
	for _, m := range fallbackMark.FindAllStringSubmatch(strings.Join(strings.Fields(comment), " "), -1) {
		release, err := strconv.Atoi(m[1])
		if err != nil || release < oldest {
			marks = append(marks, m[0])
		}
	}
	return marks
}

func TestExpiredFallbacksAreFound(t *testing.T) {
	got := expiredFallbacks("Fallback for 0.9, Fallback for\n0.11.0, Fallback for 0.12, Fallback for old nodes", 12)
	if want := []string{"Fallback for 0.9", "Fallback for 0.11", "Fallback for "}; !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}

// TestNoFallbackHasExpired reports the code for releases that the handshake refuses.
func TestNoFallbackHasExpired(t *testing.T) {
	fset, sources := load(t)
	for _, s := range sources {
		for _, comment := range s.file.Comments {
			for _, mark := range expiredFallbacks(comment.Text(), peer.OldestRelease) {
				t.Errorf("%s: %q serves no release from 0.%d on: delete that code", fset.Position(comment.Pos()), mark, peer.OldestRelease)
			}
		}
	}
}

// TestReleaseFollowsTheChangelog keeps peer.Release from standing still, which would keep every fallback alive.
func TestReleaseFollowsTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	heading := regexp.MustCompile(`(?m)^## 0\.(\d+)\.`).FindSubmatch(changelog)
	if heading == nil {
		t.Fatal("the changelog has no release")
	}
	newest, _ := strconv.Atoi(string(heading[1])) // digits
	if newest != peer.Release && newest != peer.OldestRelease {
		t.Errorf("the changelog begins with 0.%d, and peer.Release is %d", newest, peer.Release)
	}
}
