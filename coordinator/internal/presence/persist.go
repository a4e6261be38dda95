package presence

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/coordinator/internal/disk"
	"choir.example/internal/platform/pause"
	"choir.example/internal/sealedfile"
	choirv1 "choir.example/proto/choir/v1"
)

const (
	seenFile     = "seen"      // sealed file with the time of each node's last call
	reportsFile  = "reports"   // sealed file with each node's report
	saveInterval = time.Minute // how often they are written
)

// SaveLoop saves regularly, and at the end, when nodes were last heard. Without that, the
// few nodes that call first after a full restart would look like the whole fleet.
func (p *Tracker) SaveLoop(ctx context.Context) {
	for ctx.Err() == nil {
		pause.For(ctx, saveInterval)
		err := cmp.Or(p.Save(), p.saveConditions(ctx.Err() != nil))
		if err != nil && !errors.Is(err, disk.ErrKilled) {
			p.cfg.Log.Warn("the times of the nodes' last calls were not saved", "error", err)
		}
	}
}

// Save saves when nodes were last heard, and what they reported.
func (p *Tracker) Save() error {
	return cmp.Or(p.save(seenFile, p.lastSeenTimes(p.cfg.Now())),
		p.save(reportsFile, p.reports()))
}

// file returns one of the tracker's files. Both are sealed under one key.
func (p *Tracker) file(name string) sealedfile.File {
	return sealedfile.In(p.cfg.Dir, name, p.cfg.Box.Sub("seen"))
}

func (p *Tracker) save(name string, v any) error {
	return p.cfg.Gate.Write(func() error { return p.file(name).WriteJSON(v) })
}

// Load reads the files of Save. A damaged file does not prevent the start, as nodes
// will call again.
func (p *Tracker) Load() {
	times, reports := map[string]time.Time{}, map[string]savedReport{}
	if err := cmp.Or(p.load(seenFile, &times), p.load(reportsFile, &reports)); err != nil {
		p.cfg.Log.Warn("the times of the nodes' last calls cannot be read", "error", err)
	}
	p.restoreLastSeen(times)
	p.restoreReports(reports)
	if err := p.loadConditions(); err != nil {
		p.cfg.Log.Warn("the nodes' conditions cannot be read", "error", err)
	}
}

func (p *Tracker) load(name string, into any) error {
	if err := p.file(name).ReadJSON(into); err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}
	return nil
}

// lastSeenTimes returns when each node was last heard.
func (p *Tracker) lastSeenTimes(now time.Time) map[string]time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[string]time.Time{}
	for name, r := range p.nodes {
		out[name] = r.last
		if r.calls > 0 {
			out[name] = now
		}
	}
	return out
}

// restoreLastSeen adds times from an earlier process. Those nodes are absent until they call.
func (p *Tracker) restoreLastSeen(times map[string]time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, t := range times {
		r := p.recordOf(name)
		r.last, r.ended, r.polled, r.restored = t, t, t, true
	}
}

// savedReport is what a node's last poll said about it.
type savedReport struct {
	Protocol  uint32
	Expires   int64
	Report    *choirv1.NodeReport `json:",omitempty"`
	Confirmed time.Time           `json:",omitzero"` // as in record
}

func (p *Tracker) reports() map[string]savedReport {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := map[string]savedReport{}
	for name, r := range p.nodes {
		out[name] = savedReport{r.protocol, r.expires, r.report, r.confirmed}
	}
	return out
}

// restoreReports adds reports from an earlier process to the nodes that recall has added.
func (p *Tracker) restoreReports(reports map[string]savedReport) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, r := range p.nodes {
		saved := reports[name]
		r.protocol, r.expires, r.report = saved.Protocol, saved.Expires, saved.Report
		r.confirmed = saved.Confirmed
	}
}
