package recount

// Keeper is the former name of Collector.
//
// Deprecated: Use [Collector].
type Keeper = Collector
