package presence

import (
	"maps"
	"time"

	"choir.example/internal/protocol/device"
)

// deviceRetention is how long a coordinator remembers a device that has disconnected. Memory and
// surveys thus grow with the devices that are online, and not with the fleet.
const deviceRetention = 5 * time.Minute

// forgetDevices drops all records of the devices that have left.
func (p *Tracker) forgetDevices() {
	now, kept := p.cfg.Now(), map[string]bool{}
	p.mu.Lock()
	for name, r := range p.nodes {
		if device.IsName(name) && r.open+r.calls == 0 && now.Sub(r.last) > deviceRetention {
			delete(p.nodes, name)
		} else {
			kept[name] = true
		}
	}
	p.mu.Unlock()
	gone := func(name string) bool { return !kept[name] && device.IsName(name) }
	p.Declines.forget(gone)
	p.responseTimes.forget(gone)
}

func (d *Declines) forget(gone func(node string) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, nodes := range d.jobs {
		maps.DeleteFunc(nodes, func(node string, _ decline) bool { return gone(node) })
	}
}

func (p *responseTimes) forget(gone func(node string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, times := range p.byJob {
		maps.DeleteFunc(times, func(k responseKey, _ time.Duration) bool { return gone(k.node) })
	}
}

func (s Statuses) dropDevices() {
	maps.DeleteFunc(s, func(name string, _ Status) bool { return device.IsName(name) })
}
