package jsonscan

import "strings"

// Decimal returns the text of a JSON value that is an integer of any size, or a string with one: 7 for
// both 7 and "7". It returns "" for all other values and spellings, such as 7.0, "07", "+7" and -0.
func Decimal(value []byte) string {
	text := string(value)
	if strings.HasPrefix(text, `"`) {
		text = String(value)
	}
	digits := strings.TrimPrefix(text, "-")
	if digits == "" || strings.Trim(digits, "0123456789") != "" {
		return ""
	}
	if digits[0] == '0' && text != "0" {
		return ""
	}
	return text
}
