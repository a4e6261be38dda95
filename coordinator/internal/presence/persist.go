package presence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/pause"
	"choir.example/internal/protocol/device"
	"choir.example/internal/sealedfile"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	seenFile     = "seen"      // encrypted file with the time of each node's last call
	reportsFile  = "reports"   // encrypted file with each node's latest status report
	saveInterval = time.Minute // how often seenFile and reportsFile are written
)

// SaveLoop periodically saves each node's last-seen time, status report and health report. It saves
// them once more when ctx is cancelled.
//
// A round waits for a fraction of the recently seen nodes. If all coordinators restarted without
// the saved times, the first few nodes to call would be mistaken for the whole fleet.
func (p *Tracker) SaveLoop(ctx context.Context) {
	for ctx.Err() == nil {
		pause.For(ctx, saveInterval)
		p.forgetDevices()
		err := cmp.Or(p.Save(), p.saveConditions(ctx.Err() != nil))
		if err != nil && !errors.Is(err, disk.ErrKilled) {
			p.cfg.Log.Warn("cannot save the nodes' last-seen times", "error", err)
		}
	}
}

// Save writes each node's last-seen time and latest report to disk. It omits devices.
func (p *Tracker) Save() error {
	return cmp.Or(p.save(seenFile, p.lastSeenTimes(p.cfg.Now())),
		p.save(reportsFile, p.reports()))
}

// file returns the tracker's file with the given name. All of its files are encrypted with the same
// key.
func (p *Tracker) file(name string) sealedfile.File {
	return sealedfile.In(p.cfg.Dir, name, p.cfg.Box.Sub("seen"))
}

func (p *Tracker) save(name string, v any) error {
	return p.cfg.Gate.Write(func() error { return p.file(name).WriteJSON(v) })
}

// Load reads the files written by Save and SaveLoop. A damaged file causes only a warning, because
// the nodes send the same information again when they next call.
func (p *Tracker) Load() {
	times, reports := map[string]time.Time{}, map[string]savedReport{}
	if err := cmp.Or(p.load(seenFile, &times), p.load(reportsFile, &reports)); err != nil {
		p.cfg.Log.Warn("cannot read the nodes' saved last-seen times", "error", err)
	}
	p.restoreLastSeen(times)
	p.restoreReports(reports)
	if err := p.loadConditions(); err != nil {
		p.cfg.Log.Warn("cannot read the nodes' saved health reports", "error", err)
	}
}

func (p *Tracker) load(name string, into any) error {
	if err := p.file(name).ReadJSON(into); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	return nil
}

// lastSeenTimes returns the time at which each node was last seen.
func (p *Tracker) lastSeenTimes(now time.Time) map[string]time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[string]time.Time{}
	for name, r := range p.nodes {
		if device.IsName(name) {
			continue
		}
		out[name] = r.last
		if r.calls > 0 {
			out[name] = now
		}
	}
	return out
}

// restoreLastSeen loads the nodes' last-seen times that were saved before the coordinator
// restarted. The restored nodes are treated as offline until they call again.
func (p *Tracker) restoreLastSeen(times map[string]time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, t := range times {
		r := p.recordOf(name)
		r.last, r.ended, r.polled, r.restored = t, t, t, true
	}
}

// savedReport is the stored form of what a node reported in its last poll.
type savedReport struct {
	Protocol uint32
	Expires  int64
	Report   *choirv1.NodeReport `json:",omitempty"`
	// Confirmed is when the node last sent or confirmed its health report.
	Confirmed time.Time `json:",omitzero"`
}

func (p *Tracker) reports() map[string]savedReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[string]savedReport{}
	for name, r := range p.nodes {
		if !device.IsName(name) {
			out[name] = savedReport{r.protocol, r.expires, r.report, r.confirmed}
		}
	}
	return out
}

// restoreReports loads the reports saved by an earlier process. Call it after restoreLastSeen,
// which adds the nodes.
func (p *Tracker) restoreReports(reports map[string]savedReport) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, r := range p.nodes {
		saved := reports[name]
		r.protocol, r.expires, r.report = saved.Protocol, saved.Expires, saved.Report
		r.confirmed = saved.Confirmed
	}
}
