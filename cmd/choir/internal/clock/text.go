package clock

// NowText formats the current time for hints about a wrong clock.
func NowText() string { return Now().UTC().Format("2006-01-02 15:04:05 MST") }
