package memory

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// ParseSize parses a size such as 64MiB or 1.5GB and returns it in bytes.
func ParseSize(text string) (int64, error) {
	unit := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	bytes, known := map[string]float64{"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "kib": 1 << 10,
		"mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40}[strings.ToLower(strings.TrimSpace(unit))]
	if err != nil || !known {
		return 0, errors.New("expected a size with a unit, such as 64MiB or 2GiB")
	}
	return int64(min(number*bytes, math.MaxInt, 1<<50)), nil
}

// FormatSize formats a number of bytes in MiB, rounded up, in a form that ParseSize accepts.
func FormatSize(bytes int64) string { return fmt.Sprintf("%dMiB", (bytes+1<<20-1)>>20) }
