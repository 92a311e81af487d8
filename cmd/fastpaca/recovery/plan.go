package recovery

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/internal/utf"
)

// printPlan prints one step of a dry run on each line of standard output, so that a part of them
// can be given to --skip-purges.
func (c *command) printPlan(r *standby.Report) {
	for _, s := range r.Steps {
		line := fmt.Sprintf("%-14s %q", s.Action, s.Context)
		if s.Messages > 0 {
			line += fmt.Sprintf(" messages=%d", s.Messages)
		}
		if s.Purge != "" {
			line += fmt.Sprintf(" at=%s id=%s", s.PurgedAt.Format(time.RFC3339), s.Purge)
		}
		c.printf("%s", line)
	}
	c.clearBar()
	if r.OmittedSteps > 0 {
		fmt.Fprintf(c.stderr, "%d more steps are not listed; to skip purges among them, use --skip-purges-from and --skip-purges-to\n", r.OmittedSteps)
	}
	if r.Skipped > 0 {
		fmt.Fprintf(c.stderr, "%d purges would be skipped\n", r.Skipped)
	}
	if r.Warning != "" {
		fmt.Fprintf(c.stderr, "warning: %s\n", r.Warning)
	}
	fmt.Fprintf(c.stderr, "%d steps; nothing was changed\n", uint64(len(r.Steps))+r.OmittedSteps)
}

// purgeLine matches a line of printPlan that is about a purge, or only its id.
var purgeLine = regexp.MustCompile(`(?:^| id=)(\d+-\d+-\d+)$`)

// readPurgeIDs reads the file of --skip-purges.
func readPurgeIDs(path string) (ids []string, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(utf.CutMark(text)), "\n") {
		line = strings.TrimSpace(line)
		match := purgeLine.FindStringSubmatch(line)
		if match != nil {
			ids = append(ids, match[1])
		} else if line != "" {
			return nil, fmt.Errorf("%s, line %d: not a purge; copy lines with id= from fastpaca promote --dry-run", path, i+1)
		}
	}
	if len(ids) == 0 { // a grep that matched nothing must not lead to all purges being repeated
		return nil, fmt.Errorf("%s names no purge; copy lines with id= from fastpaca promote --dry-run", path)
	}
	return ids, nil
}
