package chatfile

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// timeLayouts are the unambiguous ways in which databases and spreadsheets write a time. Go accepts
// a fraction after the seconds of each. A time without a zone is UTC.
var timeLayouts = func() (all []string) {
	for _, date := range []string{"2006-01-02", "2006/1/2", "2.1.2006", "2 Jan 2006", "2-Jan-2006", "Jan 2, 2006", "January 2, 2006", "2 January 2006"} {
		for _, clock := range []string{"T15:04:05", " 15:04:05", " 15:04", "T15:04", " 3:04:05 PM", " 3:04 PM"} {
			for _, zone := range []string{"Z07:00", "", "Z07", "Z0700", " Z07:00", " Z0700", " UTC", " GMT"} {
				all = append(all, date+clock+zone)
			}
		}
		all = append(all, date)
	}
	return append(all, "Mon, 02 Jan 2006 15:04:05 GMT", time.RFC1123Z)
}()

// earliestUnix and latestUnix are 1973 and 2128, in seconds. Other numbers are no Unix time, but
// perhaps the day count of a spreadsheet, or digits such as 20240131 and 20240131120000.
const earliestUnix, latestUnix = 1e8, 5e9

// parseTime returns a time in Unix ms, or 0 for an empty text.
func parseTime(text string) (ms int64, _ error) {
	t, err := parseExactTime(text)
	if t.IsZero() {
		return 0, err
	}
	return t.UnixMilli(), nil
}

// parseExactTime returns a time with all its digits, or the zero time for an empty text.
func parseExactTime(text string) (time.Time, error) {
	text = strings.TrimSpace(text)
	if text == "" || text == "0" {
		return time.Time{}, nil
	}
	if t, ok := parseUnixTime(text); ok {
		return t, nil
	}
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, text); err == nil && t.UnixMilli() >= 0 && t.UTC().Year() <= 9999 {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%.40q is not an unambiguous time from 1970 on; write it like 2025-01-24T12:00:15Z or as Unix time, "+
		"or ignore the times with --column time=", text)
}

// parseUnixTime reads seconds, milliseconds, microseconds or nanoseconds: at most one of them is a
// plausible date. It uses integers, since a float64 cannot tell nanoseconds apart.
func parseUnixTime(text string) (_ time.Time, ok bool) {
	whole, fraction, _ := strings.Cut(text, ".")
	n, err := strconv.ParseUint(whole, 10, 63)
	if err != nil || strings.Trim(fraction, "0123456789") != "" {
		return time.Time{}, false
	}
	billionths, _ := strconv.ParseUint((fraction + "000000000")[:9], 10, 64) // they are digits
	for perSecond := uint64(1); perSecond <= 1e9; perSecond *= 1000 {
		if seconds := n / perSecond; seconds >= earliestUnix && seconds < latestUnix {
			nanos := (n%perSecond*1e9 + billionths) / perSecond
			return time.Unix(int64(seconds), int64(nanos)), true
		}
	}
	return time.Time{}, false
}
