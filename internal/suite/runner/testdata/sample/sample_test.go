package sample

import (
	"testing"

	"github.com/fastpaca/context-store/internal/suite"
)

func TestPasses(t *testing.T) { t.Log("output of a success") }

func TestSkips(t *testing.T) { t.Run("case", func(t *testing.T) { t.Skip("no such device") }) }

func TestMarked(t *testing.T) { suite.Need(t, suite.Archive) }
