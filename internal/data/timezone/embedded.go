//go:build !js

package timezone

import (
	"time"
	_ "time/tzdata" // for machines without zone files
)

// Around is like Load, for code that also runs in a browser. The result is guaranteed to be correct
// only at time t.
func Around(name string, t time.Time) (*time.Location, error) { return Load(name) }
