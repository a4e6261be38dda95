package node

import (
	"cmp"
	"math"
	"slices"
	"time"

	"choir.example/internal/eval/livequality"
	"choir.example/internal/platform/diskspace"
	"choir.example/node/internal/livemetrics"
	choirv1 "choir.example/proto/choir/v1"
)

// LiveQuality holds a model's daily live metrics on this node. Its Lines method formats them as
// text.
type LiveQuality = livemetrics.Quality

// reportPermission records which metrics the coordinator's last poll reply allowed the node to
// report.
type reportPermission struct {
	metricsAllowed bool
	releases       map[string]uint64 // release versions listed in the poll request, by model
	protected      []string
	at             time.Time
}

// permissionTTL is how long a reportPermission is valid. A node that was disconnected for longer
// must poll again before it reports metrics, because an officer may have set a privacy cap in the
// meantime.
const permissionTTL = 3 * time.Minute

func (n *Node) updatePermission(req *choirv1.PollRequest, reply *choirv1.PollReply) {
	n.permission.Store(&reportPermission{reply.Figures, req.Versions, reply.ProtectedModels,
		time.Now()})
	for _, name := range reply.ProtectedModels {
		n.live.Withhold(name, req.Versions[name])
	}
}

// withholdsMetrics reports whether the node's own settings, or the last poll reply, forbid
// reporting metrics about its rows.
func (n *Node) withholdsMetrics() bool {
	p := n.permission.Load()
	return n.withheldReason() != "" || p != nil && !p.metricsAllowed
}

// mayReportDataMetrics reports whether the node may currently send metrics about its rows.
func (n *Node) mayReportDataMetrics() bool {
	return n.permission.Load().isValid() && !n.withholdsMetrics()
}

// mayReportRelease reports whether the node may currently send metrics for a release. It may not if
// the release comes from a masked, private or unknown job. The coordinators provide that
// information only for the version that the node listed in its last poll, so the version must
// match.
func (n *Node) mayReportRelease(model string, version uint64) bool {
	p := n.permission.Load()
	return p.isValid() && p.metricsAllowed && n.withheldReason() == "" &&
		p.releases[model] == version && !slices.Contains(p.protected, model)
}

// modelReports returns the releases to list in a poll. A node may keep serving an older release
// that performs better on its rows. That choice depends on the rows, so the node reveals it only
// while it has a valid permission to report metrics.
func (n *Node) modelReports() []*choirv1.ModelReport {
	p := n.permission.Load()
	reports := n.releases.ModelReports(!p.isValid() || !p.metricsAllowed)
	// VerifiedOnly tells the coordinators that the node's rows are protected (see
	// Trainer.ProtectsRows). Clear it if the node merely has no valid permission yet.
	if !p.isValid() && !n.trainer.ProtectsRows() {
		for _, m := range reports {
			m.VerifiedOnly = false
		}
	}
	return reports
}

// trainerStatus describes what the external trainer can access, and who can see its output if it
// fails.
func (n *Node) trainerStatus() string {
	text := n.trainer.Programs.Describe()
	switch {
	case !n.deps.Trainer.ShareErrors:
		return text
	case n.withholdsMetrics():
		return text + "; share_errors is set, but the trainer's last lines of output are not shared, " +
			"because " +
			cmp.Or(n.withheldReason(), withheldByPolicy)
	}
	return text + "; share_errors is set, so if the trainer fails, operators see its last lines of " +
		"output, which may contain rows"
}

const withheldByPolicy = "the coordinators' policy allows no metrics"

// outlierColumns returns the column check results to include in a poll.
func (n *Node) outlierColumns() []*choirv1.OddColumn {
	if !n.permission.Load().isValid() {
		return nil
	}
	return n.trainer.Columns.Reportable()
}

func (p *reportPermission) isValid() bool { return p != nil && time.Since(p.at) <= permissionTTL }

// withheldReason returns the node's own reason for not reporting metrics about its rows. It returns
// "" if the node has no such reason.
func (n *Node) withheldReason() string {
	switch {
	case n.trainer.ProtectsRows():
		return "its rows are protected"
	case n.cfg.Report != nil && !*n.cfg.Report:
		return "its owner has set report: false"
	}
	return ""
}

// condition returns the status information to include in a poll. It returns nil while the node has
// no valid reportPermission; the coordinators then keep their previous information.
func (n *Node) condition() *choirv1.Condition {
	c, p := &choirv1.Condition{Withheld: n.withheldReason()}, n.permission.Load()
	switch {
	case !n.env.reportCondition:
		return nil
	case c.Withheld != "":
	case !p.isValid():
		return nil
	case !p.metricsAllowed:
		c.Withheld = withheldByPolicy
	}
	if begin := n.schedule.NextHours(); !begin.IsZero() {
		c.RestsUntilMs = begin.UnixMilli()
	}
	size, free, err := diskspace.Of(n.cfg.Dir)
	known := err == nil && size > 0
	c.DiskLow = known && free < size/10
	if c.Withheld != "" {
		return c
	}
	if known {
		c.DiskFreePercent = 5 * uint32(max(math.Ceil(20*float64(free)/float64(size)), 1))
	}
	c.Tables = n.tableConditions()
	if n.server == nil {
		return c
	}
	for _, used := range n.server.InUse() {
		if p.releases[used.Name] > 0 && !slices.Contains(p.protected, used.Name) &&
			len(c.Models) < livequality.MaxModels {
			c.Models = append(c.Models, n.live.Condition(used.Name))
		}
	}
	return c
}
