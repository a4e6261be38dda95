package coordinator

// ClockChanged notifies the coordinator that the clock in Deps.Now has jumped. A job whose next run
// is now due starts immediately instead of within a second, and an expired epoch key is replaced.
func (c *Coordinator) ClockChanged() { c.replica.Wake() }
