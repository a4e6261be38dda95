package setting

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// ParseDuration is like time.ParseDuration but also accepts a leading number of days, as in 30d or
// 1d12h.
func ParseDuration(text string) (time.Duration, error) {
	days, rest, found := strings.Cut(text, "d")
	switch {
	case !found:
		days, rest = "0", text
	case rest == "":
		rest = "0"
	}
	n, err := strconv.ParseFloat(days, 64)
	more, failed := time.ParseDuration(rest)
	if err != nil || failed != nil || !(math.Abs(n) < 100_000) {
		return 0, fmt.Errorf("%q is not a duration such as 30d or 1h30m", text)
	}
	return time.Duration(n*24*float64(time.Hour)) + more, nil
}
