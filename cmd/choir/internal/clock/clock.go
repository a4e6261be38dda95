// Package clock provides the wall-clock time to the choir command.
package clock

import (
	"time"
)

// Now returns the current time. Commands call Now instead of time.Now, so that a test can build
// choir with a skewed clock by replacing this file.
func Now() time.Time { return time.Now() }
