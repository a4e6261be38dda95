package rounds

import (
	"sync"

	"choir.example/coordinator/state"
	"choir.example/privacy/secagg"
	choirv1 "choir.example/proto/choir/v1"
)

// mailbox holds the nodes' messages for the present step of each masked round, one for each node.
// It is only in the leader's memory: coordinators relay the messages again to the next leader. The
// zero value is empty.
type mailbox struct {
	notifier Notifier // told of each message

	mu    sync.Mutex // guards byJob
	byJob map[string]*stepMessages
}

type stepMessages struct {
	opened uint64 // raft index of the attempt
	step   choirv1.Step
	byNode map[string]nodeMessage // by node
}

// nodeMessage is a node's verified message.
type nodeMessage struct {
	message []byte               // in the step unmask it is opened, and secret
	keys    *secagg.Announcement // in the step keys; in the step input, for the next round
	probe   bool                 // it is a probe, which comes during the step unmask
}

// put keeps a message for a round's present step, and drops those of earlier steps. It replaces the
// node's earlier message, as a node that restarted has new keys.
func (m *mailbox) put(job string, r *state.Round, node string, l nodeMessage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	box := m.byJob[job]
	if box == nil || box.opened < r.Opened || box.opened == r.Opened && box.step < r.Masks.Step {
		if m.byJob == nil {
			m.byJob = map[string]*stepMessages{}
		}
		box = &stepMessages{opened: r.Opened, step: r.Masks.Step, byNode: map[string]nodeMessage{}}
		m.byJob[job] = box
	}
	if box.belongsTo(r) {
		box.byNode[node] = l
		m.notifier.Notify()
	}
}

func (b *stepMessages) belongsTo(r *state.Round) bool {
	return b != nil && b.opened == r.Opened && b.step == r.Masks.Step
}

// get returns a node's message for a round's present step.
func (m *mailbox) get(job string, r *state.Round, node string) (l nodeMessage, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if box := m.byJob[job]; box.belongsTo(r) {
		l, ok = box.byNode[node]
	}
	return l, ok
}

// of returns the messages of a group's members for a round's present step.
func (m *mailbox) of(job string, r *state.Round, group int) secagg.Messages {
	members := r.Masks.Groups[group].Members
	all := make(secagg.Messages, len(members))
	for i, node := range members {
		l, _ := m.get(job, r, node)
		all[i] = l.message
	}
	return all
}

// drop forgets the messages of an attempt.
func (m *mailbox) drop(job string, r *state.Round) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if box := m.byJob[job]; box != nil && box.opened <= r.Opened {
		delete(m.byJob, job)
	}
}
