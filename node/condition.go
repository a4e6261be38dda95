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

// LiveQuality is how a model has done on the node, by day. Its method Lines words that.
type LiveQuality = livemetrics.Quality

// reportPermission is what a coordinator has last said about figures.
type reportPermission struct {
	metricsAllowed bool
	releases       map[string]uint64 // the releases that the poll named
	protected      []string
	at             time.Time
}

// permissionTTL is how long a permission holds. A node that was cut off asks again first, because
// an officer may have set a cap meanwhile.
const permissionTTL = 3 * time.Minute

func (n *Node) updatePermission(req *choirv1.PollRequest, reply *choirv1.PollReply) {
	n.permission.Store(&reportPermission{reply.Figures, req.Versions, reply.ProtectedModels,
		time.Now()})
	for _, name := range reply.ProtectedModels {
		n.live.Withhold(name, req.Versions[name])
	}
}

// withholdsMetrics reports whether findings about the rows are known to stay on the machine.
func (n *Node) withholdsMetrics() bool {
	p := n.permission.Load()
	return n.withheldReason() != "" || p != nil && !p.metricsAllowed
}

// mayReportDataMetrics reports whether findings about the rows may leave now.
func (n *Node) mayReportDataMetrics() bool {
	return n.permission.Load().isValid() && !n.withholdsMetrics()
}

// mayReportRelease reports whether metrics of a release may leave now. Coordinators say whether a
// release is protected only for the version that the last poll named.
func (n *Node) mayReportRelease(model string, version uint64) bool {
	p := n.permission.Load()
	return p.isValid() && p.metricsAllowed && n.withheldReason() == "" &&
		p.releases[model] == version && !slices.Contains(p.protected, model)
}

// modelReports returns the releases that a poll names. Keeping an older release depends on the
// rows, so the node reports that only while it knows that no officer's policy forbids metrics.
func (n *Node) modelReports() []*choirv1.ModelReport {
	p := n.permission.Load()
	reports := n.releases.ModelReports(!p.isValid() || !p.metricsAllowed)
	if !p.isValid() && !n.trainer.ProtectsRows() { // operators would see a protected node for one poll
		for _, m := range reports {
			m.VerifiedOnly = false
		}
	}
	return reports
}

// trainerStatus says what the trainer can reach, and who reads its last lines.
func (n *Node) trainerStatus() string {
	text := n.trainer.Programs.Describe()
	switch {
	case !n.deps.Trainer.ShareErrors:
		return text
	case n.withholdsMetrics():
		return text + "; its last lines stay here despite share_errors, because " +
			cmp.Or(n.withheldReason(), withheldByPolicy)
	}
	return text + "; if it fails, operators see its last lines, which may hold rows (share_errors)"
}

const withheldByPolicy = "the coordinators' policy allows no figures"

// outlierColumns returns the findings that a poll tells.
func (n *Node) outlierColumns() []*choirv1.OddColumn {
	if !n.permission.Load().isValid() {
		return nil
	}
	return n.trainer.Columns.Reportable()
}

func (p *reportPermission) isValid() bool { return p != nil && time.Since(p.at) <= permissionTTL }

// withheldReason says why the node itself lets no figure about its rows leave; empty if it does.
func (n *Node) withheldReason() string {
	switch {
	case n.trainer.ProtectsRows():
		return "its rows are protected"
	case n.cfg.Report != nil && !*n.cfg.Report:
		return "its owner has set report: false"
	}
	return ""
}

// condition returns what a poll tells of the node. It is nil while the node does not know what it
// may tell, so coordinators keep what they have.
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
