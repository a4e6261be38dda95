package node

import (
	"errors"
	"strconv"
	"strings"

	"golang.org/x/time/rate"
)

// leastBandwidth is the slowest line that is tested, in bytes a second.
const leastBandwidth = 32_000 / 8

// parseBandwidth reads a rate such as "256kbit" or "1.5 MB/s", and returns it in bytes a second.
// An empty text gives 0.
func parseBandwidth(text string) (float64, error) {
	if text == "" {
		return 0, nil
	}
	unit := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, unit), 64)
	if unit = strings.TrimSuffix(strings.TrimSpace(unit), "/s"); unit != "" {
		unit = strings.ToLower(unit[:1]) + unit[1:] // the case of b and B matters
	}
	bytes, known := map[string]float64{"kbit": 125, "kbps": 125, "mbit": 125e3, "mbps": 125e3,
		"gbit": 125e6, "gbps": 125e6, "kB": 1e3, "mB": 1e6, "gB": 1e9}[unit]
	switch {
	case err != nil || !known:
		return 0, errors.New("want a rate with a unit, such as 256kbit/s, 2Mbit/s or 100kB/s")
	case number*bytes < leastBandwidth:
		return 0, errors.New("want at least 32kbit/s")
	}
	return number * bytes, nil
}

// limit caps each direction of the line, over all connections. It is called before the first one.
func (l *line) limit(bandwidth string) error {
	perSecond, err := parseBandwidth(bandwidth)
	if perSecond > 0 {
		burst := int(min(max(perSecond/50, 1400), 1<<20)) // 20 ms, or a packet
		l.up = rate.NewLimiter(rate.Limit(perSecond), burst)
		l.down = rate.NewLimiter(rate.Limit(perSecond), burst)
	}
	return err
}
