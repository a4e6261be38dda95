//go:build !js

package timezone

import (
	"time"
	_ "time/tzdata" // for machines without zone files
)

// Around returns the named time zone, for use with times near t. Outside a browser it is the same
// as Load. In a browser it returns a fixed UTC offset, so callers may rely on the result only at
// time t.
func Around(name string, t time.Time) (*time.Location, error) { return Load(name) }
