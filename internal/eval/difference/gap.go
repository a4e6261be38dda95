package difference

import (
	"fmt"

	"choir.example/model/task"
)

// Gap says how an estimate of a metric compares with another, as in "0.0125 lower". Both are in
// millionths. An error is compared in percent, and only roughly, because its level is not known.
func Gap(metric task.Figure, value, other int64) string {
	direction := "higher"
	gap := value - other
	if gap < 0 {
		direction = "lower"
		gap = -gap
	}
	if metric.Lower {
		perMille := gap * 1000 / max(other, 1)
		return fmt.Sprintf("about %d.%d %% %s", perMille/10, perMille%10, direction)
	}
	return fmt.Sprintf("%d.%04d %s", gap/million, gap%million/100, direction)
}
