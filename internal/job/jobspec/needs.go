package jobspec

import (
	"choir.example/fedavg"
	"choir.example/internal/protocol"
)

// The state machine rejects a job that states an older protocol version than it needs. Old logs
// must replay alike, so these rules stay when the floor moves.

// outlineNeeds is the oldest protocol version that an outline may state.
const outlineNeeds = uint32(protocol.LargeJobs)

// Needs returns the oldest protocol version that supports all of an algorithm's settings. List here
// each new setting that older nodes would misread, with Feature.NeededIf.
func Needs(s *fedavg.Settings) uint32 {
	return protocol.TrainerCode.NeededIf(len(s.TrainerCode.Files) > 0)
}
