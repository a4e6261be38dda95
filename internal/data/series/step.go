package series

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"choir.example/internal/config/setting"
	"choir.example/internal/usererr"
)

const day = 24 * time.Hour

// roundStep rounds a typical gap to the largest unit of which it is nearly a multiple.
func roundStep(seconds float64) time.Duration {
	gap := time.Duration(seconds) * time.Second
	for _, unit := range []time.Duration{30 * day, day, time.Hour, time.Minute} {
		if step := gap.Round(unit); (step - gap).Abs() < gap/20 {
			return step
		}
	}
	return gap
}

// Gap returns the regular interval between the distinct times of each node, or 0 if there is none.
func Gap(nodes []int32, times []float64) time.Duration {
	_, gap := stepsOf(nodes, times)
	return roundStep(gap)
}

// ParseStep parses the value of --step.
func ParseStep(flag string) (time.Duration, error) {
	words := map[string]string{"hour": "1h", "day": "1d", "week": "7d", "1w": "7d", "month": "30d"}
	step, _ := setting.ParseDuration(cmp.Or(words[flag], flag))
	if step <= 0 {
		return 0, usererr.Usage(fmt.Sprintf("--step is %q; expected 1h, 1d, 7d or month", flag), "")
	}
	return step, nil
}

// Format formats a step or a horizon as a schema does, such as 7d.
func Format(d time.Duration) string {
	for i, unit := range []time.Duration{day, time.Hour, time.Minute} {
		if d%unit == 0 {
			return fmt.Sprintf("%d%c", d/unit, "dhm"[i])
		}
	}
	return d.String()
}

// Horizon converts the value of --horizon, a number of steps or a duration, to a schema's horizon.
func Horizon(flag string, step time.Duration) (string, error) {
	const maxHorizon = 3650 * day
	horizon, _ := setting.ParseDuration(flag)
	count, unit := strings.TrimSuffix(flag, "w"), step
	if count != flag {
		unit = 7 * day
	}
	if n, err := strconv.Atoi(count); err == nil && n > 0 && time.Duration(n) <= maxHorizon/unit {
		horizon = time.Duration(n) * unit
	}
	if horizon <= 0 || horizon > maxHorizon || horizon%step != 0 {
		return "", usererr.Usage(fmt.Sprintf("--horizon is %q; expected a number of steps, or a "+
			"multiple of the series' step of %s, up to ten years", flag, Format(step)),
			"for two steps, pass --horizon 2 or --horizon "+Format(2*step))
	}
	return Format(horizon), nil
}
