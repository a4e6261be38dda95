package dp

// PLD returns an upper bound on the epsilon of all events together, at most that of RDP.
func PLD(delta float64, events ...Event) (float64, error) { return RDP(delta, events...) }
