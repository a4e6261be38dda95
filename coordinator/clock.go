package coordinator

// ClockChanged says that Deps.Now has jumped. A job whose rest is over then runs at once, instead
// of within a second, and an old epoch key is replaced.
func (c *Coordinator) ClockChanged() { c.replica.Wake() }
