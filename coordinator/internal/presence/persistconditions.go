package presence

import (
	"fmt"
	"time"

	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// Nodes resend their health reports after a coordinator restarts, so the saved reports matter only
// for nodes that are offline. The file of reports is therefore allowed to be out of date. To limit
// disk writes, a larger file is written less often.
const (
	conditionsFile      = "conditions"
	savedBytesPerMinute = 64 << 10
	maxSaveInterval     = 3 * time.Hour
)

// saveConditions writes the nodes' health reports to disk if a report has changed and the save
// interval has elapsed. If the final argument is true, it does not wait for the interval.
func (p *Tracker) saveConditions(final bool) error {
	changed := p.conditionsToSave(final)
	if changed == nil {
		return nil
	}
	plain, err := proto.Marshal(changed)
	if err == nil {
		err = p.cfg.Gate.Write(func() error { return p.file(conditionsFile).Write(plain) })
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unsaved = p.unsaved || err != nil
	p.savedAt = p.cfg.Now()
	p.savePause = min(time.Duration(len(plain)/savedBytesPerMinute)*time.Minute, maxSaveInterval)
	return err
}

// conditionsToSave returns the health reports of all nodes. It returns nil if no report has
// changed, or if it is too early to save them again.
func (p *Tracker) conditionsToSave(final bool) *choirv1.PresenceReply {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.unsaved || !final && p.cfg.Now().Sub(p.savedAt).Abs() < p.savePause {
		return nil
	}
	p.unsaved = false
	all := &choirv1.PresenceReply{}
	for node, r := range p.nodes {
		if r.condition.digest != 0 {
			all.Conditions = append(all.Conditions,
				&choirv1.NodeCondition{Node: node, Condition: r.condition.encoded, Known: true})
		}
	}
	return all
}

// loadConditions loads the nodes' health reports that were saved before the coordinator restarted.
// Call it after restoreLastSeen, which adds the nodes to the tracker.
func (p *Tracker) loadConditions() error {
	saved := &choirv1.PresenceReply{}
	plain, _, err := p.file(conditionsFile).Read()
	if err == nil {
		err = proto.Unmarshal(plain, saved)
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", conditionsFile, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range saved.Conditions {
		if r := p.nodes[one.Node]; r != nil {
			r.condition = conditionOf(one.Condition)
		}
	}
	return nil
}
