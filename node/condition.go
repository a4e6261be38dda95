package node

import (
	"cmp"
	"math"
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/platform/diskspace"
	"choir.example/node/internal/livemetrics"
	choirv1 "choir.example/proto/choir/v1"
)

// LiveQuality holds a model's daily live metrics on this node. Its Lines method formats them as
// text. See [choir.example/node/internal/livemetrics.Quality].
type LiveQuality = livemetrics.Quality

// reportPermission records which metrics the node may send to the coordinators. The coordinators
// grant this permission in their reply to each poll.
type reportPermission struct {
	metricsAllowed bool
	// releases maps each model name to the release version that the node listed in the poll. The
	// permission applies only to those versions.
	releases  map[string]uint64
	protected []string
	masks     *choirv1.MaskRules // nil for a device
	at        time.Time
}

// permissionTTL is how long the coordinators' permission to report metrics stays valid. After a
// longer disconnection, the node must poll again before it reports metrics, because a privacy
// officer may have limited the privacy budget in the meantime.
const permissionTTL = 3 * time.Minute

func (n *Node) updatePermission(req *choirv1.PollRequest, reply *choirv1.PollReply) {
	n.permission.Store(&reportPermission{reply.Figures, req.Versions, reply.ProtectedModels,
		reply.MaskRules, time.Now()})
	if req.Keeps != nil { // a poll during a task lists no jobs
		n.trainer.Columns.AllowProposals(reply.Shareable)
	}
	for _, name := range reply.ProtectedModels {
		n.live.Withhold(name, req.Versions[name])
	}
	n.withholdSilencedReleases()
}

// withholdsMetrics reports whether the node's own settings, or the last poll reply, forbid
// reporting metrics about its rows.
func (n *Node) withholdsMetrics() bool {
	p := n.permission.Load()
	return n.withheldReason() != "" || p != nil && !p.metricsAllowed
}

// withholdsFigures is like withholdsMetrics for the rows that a schema reads.
func (n *Node) withholdsFigures(schema *schemas.Schema) bool {
	return n.withholdsMetrics() || n.trainer.ProtectsRows(schema)
}

// mayReportDataMetrics reports whether the node may currently send metrics about its rows.
func (n *Node) mayReportDataMetrics() bool {
	return n.permission.Load().isValid() && !n.withholdsMetrics()
}

// mayReportRelease reports whether the node may currently send metrics for a release. Metrics are
// forbidden for releases of masked, private or unknown jobs. The coordinators grant permission only
// for the release versions that the node listed in its poll, so the result is false for any other
// version.
func (n *Node) mayReportRelease(model string, version uint64) bool {
	p := n.permission.Load()
	return p.isValid() && p.metricsAllowed && n.withheldReason() == "" &&
		p.releases[model] == version && !slices.Contains(p.protected, model) &&
		!n.silencesModel(model)
}

// modelReports returns the list of releases that the node reports in a poll. A node may keep
// serving an older release if that release performs better on the node's rows. This choice reveals
// something about the rows. Without a valid permission to report metrics, the node therefore
// reports only which release it has verified, not which one it serves.
func (n *Node) modelReports() []*choirv1.ModelReport {
	p := n.permission.Load()
	reports := n.releases.ModelReports(!p.isValid() || !p.metricsAllowed)
	// The VerifiedOnly flag tells the coordinators that the node's rows are protected (see
	// Trainer.ProtectsRows). Clear it if the rows are not protected and the node is merely waiting
	// for permission to report metrics.
	if !p.isValid() {
		for _, m := range reports {
			m.VerifiedOnly = n.silencesModel(m.Model)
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

// outlierColumns returns the results of the column checks, for the next poll. The results list the
// columns in which this node's values are unusual. It returns nil while the node has no valid
// permission to report metrics.
func (n *Node) outlierColumns() []*choirv1.OddColumn {
	if !n.permission.Load().isValid() {
		return nil
	}
	columns := n.trainer.Columns.Reportable()
	// A column may have turned unusual while its table was silent.
	for _, schema := range n.tableSchemas() {
		_, ended := n.silenceOf(schema)
		for _, c := range columns {
			c.SinceDay = max(c.SinceDay, livequality.DayOf(ended))
		}
	}
	return columns
}

func (p *reportPermission) isValid() bool { return p != nil && time.Since(p.at) <= permissionTTL }

// withheldReason returns the node's own reason for not reporting metrics about its rows. It returns
// "" if the node has no such reason.
func (n *Node) withheldReason() string {
	switch {
	case n.trainer.ProtectsAllRows(), n.silencesAllTables():
		return "its rows are protected"
	case n.cfg.Report != nil && !*n.cfg.Report:
		return "its owner has set report: false"
	}
	return ""
}

// condition returns the node's status, such as free disk space and live metrics, for the next poll.
// It may return nil, for example while the node is waiting for permission to report metrics. The
// coordinators then keep the status that they received last.
func (n *Node) condition() *choirv1.Condition {
	c, p := &choirv1.Condition{Withheld: n.withheldReason()}, n.permission.Load()
	switch {
	case !n.env.reportCondition, n.cfg.Device:
		return nil
	case !p.isValid() && (c.Withheld == "" || n.offersCodes()):
		return nil
	case c.Withheld != "":
	case !p.metricsAllowed:
		c.Withheld = withheldByPolicy
	}
	if begin := n.schedule.NextHours(); !begin.IsZero() {
		c.RestsUntilMs = begin.UnixMilli()
	}
	free, low := n.freeDisk()
	c.DiskLow = low
	if c.Withheld == "" {
		n.addFigures(c, p, free)
	}
	c.Codes = n.alertCodes(c, p)
	return c
}

// addFigures adds the figures of the tables and models that masks do not silence.
func (n *Node) addFigures(c *choirv1.Condition, p *reportPermission, diskFreePercent uint32) {
	c.Tables, c.MaskedTables = n.reportableTables()
	c.Proposals = n.trainer.Columns.Proposals()
	if len(c.MaskedTables) == 0 { // free space shows how a masked table grows
		c.DiskFreePercent = diskFreePercent
	}
	if n.server == nil {
		return
	}
	for _, used := range n.server.InUse() {
		if p.releases[used.Name] > 0 && !slices.Contains(p.protected, used.Name) &&
			len(c.Models) < livequality.MaxModels {
			if m := n.reportableModel(used.Name); m != nil {
				c.Models = append(c.Models, m)
			}
		}
	}
}

// freeDisk returns the values of Condition.DiskFreePercent and Condition.DiskLow.
func (n *Node) freeDisk() (percent uint32, low bool) {
	size, free, err := diskspace.Of(n.cfg.Dir)
	if err != nil || size == 0 {
		return 0, false
	}
	return 5 * uint32(max(math.Ceil(20*float64(free)/float64(size)), 1)), free < size/10
}
