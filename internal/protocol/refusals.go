package protocol

// A coordinator refuses an update with one of these reasons if it no longer knows whether the round
// accepted it. Nodes compare the texts, so they must not change.
const (
	RoundTooOld = "the round is too old to answer for"
	JobDeleted  = "the job was deleted"
)
