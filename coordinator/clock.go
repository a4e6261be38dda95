package coordinator

// ClockChanged notifies the coordinator that the clock in Deps.Now has jumped, so that it rechecks
// its schedules immediately. It starts any job runs that have become due, and replaces its epoch
// key if the key has expired.
func (c *Coordinator) ClockChanged() { c.replica.Wake() }
