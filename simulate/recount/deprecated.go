package recount

// Keeper is an earlier name.
//
// Deprecated: Use [Collector].
type Keeper = Collector
