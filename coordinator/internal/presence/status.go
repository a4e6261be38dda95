package presence

import (
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Status is what coordinators know of a node from its calls.
type Status struct {
	Ago      time.Duration   // time since its last call ended; 0 during a call
	Protocol uint32          // newest protocol version that it speaks
	Working  string          // job whose task it has and has not answered
	Left     bool            // it said goodbye, or did not reconnect in time
	Resting  bool            // it is connected, but takes no tasks now, as outside its hours
	Unfit    *reasons.Reason // why it cannot take part in the job in question
	Spent    bool            // the reason is that its own privacy budget ran out during the job
	Restored bool            // an earlier process heard it, this one did not

	Preparing bool // Unfit ends by itself

	unfitTerms string // digest of the job's terms that Unfit is about; empty if unknown

	Report    *choirv1.NodeReport // its latest; nil before protocol 3
	Expires   int64               // end of its certificate, Unix milliseconds; 0 if unknown
	reportAgo time.Duration       // since the poll that told both
	condition conditionRef

	Progress *choirv1.Progress // with its latest task; nil if unknown
	Stalled  time.Duration     // time since that advanced
}

// Present reports whether the node can be given a task soon.
func (s Status) Present() bool { return !s.Left && s.Ago <= Window }

// Statuses are what coordinators know of the nodes, by name.
type Statuses map[string]Status

// Present reports whether a node can be given a task soon.
func (s Statuses) Present(node string) bool {
	one, known := s[node]
	return known && one.Present()
}

// merge merges what another coordinator knows of a node. The most recent call counts. But a node
// may poll one coordinator and upload to another, so each may know what the other does not.
func (s Statuses) merge(node string, other Status) {
	own, known := s[node]
	if !known || other.Ago < own.Ago || other.Ago == own.Ago && own.Left {
		own, other = other, own
	}
	if other.hasNewerProgress(own) {
		own.Progress, own.Stalled = other.Progress, other.Stalled
	}
	if other.Expires > 0 && (own.Expires == 0 || other.reportAgo < own.reportAgo) {
		own.Report, own.Expires, own.reportAgo = other.Report, other.Expires, other.reportAgo
		own.Protocol = max(own.Protocol, other.Protocol)
	}
	if other.condition.isNewer(own.condition) {
		own.condition = other.condition
	}
	s[node] = own
}

// hasNewerProgress reports whether a status has later progress than another. That a node got
// the same task again says less than how far it was.
func (s Status) hasNewerProgress(than Status) bool {
	if s.Progress == nil || than.Progress == nil {
		return s.Progress != nil
	}
	begun := s.Progress.Stage != choirv1.Stage_STAGE_UNSPECIFIED
	if attempt.Of(s.Progress.Key) == attempt.Of(than.Progress.Key) &&
		begun != (than.Progress.Stage != choirv1.Stage_STAGE_UNSPECIFIED) {
		return begun
	}
	return s.Stalled < than.Stalled
}
