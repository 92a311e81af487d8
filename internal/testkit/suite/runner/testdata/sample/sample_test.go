package sample

import (
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestPasses(t *testing.T) { t.Log("output of a success") }

func TestSkips(t *testing.T) { t.Run("case", func(t *testing.T) { t.Skip("no such device") }) }

func TestMarked(t *testing.T) { suite.Need(t, suite.Archive) }

func TestWide(t *testing.T) { suite.AllShards(t) }

func TestWideButNotMarked(t *testing.T) { t.Log("its name only begins alike") }

func TestPartlyWide(t *testing.T) {
	t.Run("a case (unusual)", func(t *testing.T) {
		defer t.Log("output after the skip")
		suite.AllShards(t)
	})
}
