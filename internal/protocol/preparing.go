package protocol

// The reasons with which a node declines a task while it prepares for a job's encoder. Coordinators
// know them by their text, and forgive the attempt.
const (
	FetchesEncoder = "it fetches the encoder"
	EncodesTexts   = "it is still encoding its texts"
)
