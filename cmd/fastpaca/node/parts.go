package node

import (
	"fmt"
	"strings"

	"github.com/fastpaca/context-store/shard/state"
)

// partsVariable lets tests of a real process have snapshots in parts with few contexts. It is no setting.
const partsVariable = "FASTPACA_TEST_PARTS"

func loadPartOptions(env func(string) (string, bool)) (opt state.PartOptions, err error) {
	value, set := env(partsVariable)
	if !set || value == "" {
		return opt, nil
	}
	value, opt.Audit = strings.CutSuffix(value, ",audit")
	_, err = fmt.Sscanf(value+"\n", "%d,%d\n", &opt.From, &opt.RunPlaces)
	if err != nil || opt.From < 1 || !state.ValidRunPlaces(opt.RunPlaces) {
		return opt, fmt.Errorf("%s must be CONTEXTS,RUN or CONTEXTS,RUN,audit, where RUN is a power of two up to %d",
			partsVariable, state.RunPlacesMax)
	}
	return opt, nil
}
