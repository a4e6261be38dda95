//go:build !js

package timezone

import (
	"time"
	_ "time/tzdata" // for machines without zone files
)

// Around is Load for code that also runs in a web page. The result is right at least at the time t.
func Around(name string, t time.Time) (*time.Location, error) { return Load(name) }
