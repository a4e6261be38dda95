package presence

import (
	"time"

	"choir.example/coordinator/internal/attempt"
	"choir.example/internal/reasons"
	choirv1 "choir.example/proto/choir/v1"
)

// Status is the state of a node, as derived from its calls to the coordinators.
type Status struct {
	Ago      time.Duration   // time since its last call ended; 0 during a call
	Protocol uint32          // newest protocol version that the node supports
	Working  string          // the job whose task the node has received but not completed
	Left     bool            // the node announced that it is leaving, or did not reconnect in time
	Resting  bool            // connected but not accepting tasks, e.g. outside training hours
	Unfit    *reasons.Reason // why the node cannot participate in the surveyed job, or nil
	Spent    bool            // Unfit is set because the node's privacy budget ran out during the job
	Restored bool            // loaded from disk; the node has not called since the restart

	Preparing bool // Unfit is temporary: the node is still preparing for the job

	unfitTerms string // digest of the job terms that Unfit refers to; empty if unknown

	Report    *choirv1.NodeReport // the node's latest report; nil before protocol version 3
	Expires   int64               // certificate expiry in Unix milliseconds; 0 if unknown
	reportAgo time.Duration       // time since the poll that provided Report and Expires
	condition conditionRef

	Progress *choirv1.Progress // progress on the node's latest task; nil if unknown
	Stalled  time.Duration     // time since Progress last advanced
}

// Present reports whether the node can be given a task soon.
func (s Status) Present() bool { return !s.Left && s.Ago <= Window }

// Statuses maps node names to their status.
type Statuses map[string]Status

// Present reports whether a node can be given a task soon.
func (s Statuses) Present(node string) bool {
	one, known := s[node]
	return known && one.Present()
}

// merge adds another coordinator's status of a node. The status with the most recent call wins.
// Progress, reports and conditions are merged separately, because a node may poll one coordinator
// and upload to another.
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

// hasNewerProgress reports whether s has more recent progress than the other status. Within one
// attempt, actual progress takes precedence over a record that the node merely received the task
// again.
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
