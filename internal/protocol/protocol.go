// Package protocol numbers the versions of what coordinators and nodes must both understand: the
// rules for applying the log, the commands in it, and the formats of tasks, updates and releases.
//
// A federation is upgraded one program at a time. So each program speaks every version up to
// Current, and the coordinators agree on the newest version that all of them speak. The features of
// a version are used only from then on:
//
//	if s.Speaks() >= protocol.V2 { … }
//
// A change that an older program would misread needs a new version here. A release of choir adds at
// most one.
package protocol

const (
	// V1 is what commit 9dce6c9 speaks. Its messages name no version.
	V1 = 1
	// V2 is what commit eccf927 speaks. Jobs may name the oldest version that their nodes must speak.
	// Updates and rounds count the coordinates that were outside the grid's range. The log checks only
	// the frame of a job; its schema and layers are checked by the coordinator that receives it.
	V2 = 2
	// V3 is what commit 60732f94 speaks. Uploads resume, and attempts go on while nodes make progress.
	V3 = 3
	// V4 is what commit 4fc93bbf speaks. It sums the evaluations and statistics of masked jobs over
	// fixed sets of nodes, identifies a model by its weights, and has queries.
	V4 = 4
	// V5 remembers how each table was reported, so that masked sums cannot be solved with the reports
	// of another job. New private jobs keep apart from releases that are not private.
	V5 = 5

	// Current is the newest version that this program speaks.
	Current = V5
)

// Of returns the version that a message or a record names, where 0 means V1.
func Of(field uint32) uint32 { return max(field, V1) }
