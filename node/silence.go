package node

import (
	"slices"
	"time"

	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/node/internal/livemetrics"
	"choir.example/node/internal/training"
	choirv1 "choir.example/proto/choir/v1"
)

// Masks silence the figures of their own table and its copies; see package silence. When that ends,
// figures from the time of silence stay on the node.

// gapPeriod is the period from which a table's usual gap between imports is computed.
const gapPeriod = 8 * 7 * 24 * time.Hour

// silenceOf reports whether the rows that a schema reads are protected. If they no longer are,
// `ended` says since when.
func (n *Node) silenceOf(schema *schemas.Schema) (silent bool, ended time.Time) {
	if all := n.trainer.ProtectsAllRows(); all || !n.trainer.Silence.Any() {
		return all, time.Time{}
	}
	return n.trainer.Silence.Of(n.trainer.RowsOf(schema, ""))
}

// silenceOfModel is like silenceOf for a model's figures. A release that was served in silence
// stays silent. A model that is not served counts as reading any rows.
func (n *Node) silenceOfModel(name string) (silent bool, ended time.Time) {
	var schema *schemas.Schema
	var version uint64
	if n.server != nil {
		if m, served := n.server.Model(name); m != nil {
			schema = m.Schema
			version = served
		}
	}
	silent, ended = n.silenceOf(schema)
	return silent || !ended.IsZero() && version > 0 && n.live.Withholds(name, version), ended
}

func (n *Node) silencesModel(name string) bool {
	silent, _ := n.silenceOfModel(name)
	return silent
}

// silencesAllTables reports whether masks leave no table whose figures the node could report.
func (n *Node) silencesAllTables() bool {
	if !n.trainer.Silence.Any() || !n.trainer.ProtectsRows(nil) {
		return false
	}
	return !slices.ContainsFunc(n.tableSchemas(),
		func(s *schemas.Schema) bool { return !n.trainer.ProtectsRows(s) })
}

// tableSchemas omits tables that cannot be opened, which the node reports as damage.
func (n *Node) tableSchemas() (all []*schemas.Schema) {
	tables, _ := n.tables.All()
	for _, table := range tables {
		all = append(all, table.Schema())
	}
	return all
}

// withholdSilencedReleases permanently withholds the metrics of the releases on masked tables.
func (n *Node) withholdSilencedReleases() {
	if n.server == nil || !n.trainer.Silence.Any() {
		return
	}
	versions := n.releases.Versions()
	for name, schema := range n.schemasByModel() {
		if silent, _ := n.trainer.Silence.Of(n.trainer.RowsOf(schema, name)); silent {
			n.live.Withhold(name, versions[name])
		}
	}
}

// endSilence is called after the node has sent an update. A plain one ends the silence of its
// table, unless a masked job still uses that.
func (n *Node) endSilence(job *training.Spec) {
	p := n.permission.Load()
	if job.Declared.Guarded() || p == nil || p.masks == nil || !n.trainer.Silence.Any() ||
		!n.trainer.ProtectsRows(nil) {
		return
	}
	n.withholdSilencedReleases()
	rows := n.trainer.RowsOf(job.Reads(), job.Model)
	if err := n.trainer.Silence.End(rows, p.masks.Tables, n.deps.Now()); err != nil {
		n.deps.Log.Warn("the table's figures stay on the node until its next plain update",
			"job", job.Name, "error", err)
	}
}

// reportableTables returns the conditions of the tables that are not silenced, and the names of
// those that are.
func (n *Node) reportableTables() (open []*choirv1.TableCondition, masked []string) {
	tables, _ := n.tables.All()
	for _, table := range tables {
		silent, ended := n.silenceOf(table.Schema())
		if silent {
			masked = append(masked, table.Schema().Name)
		} else {
			open = append(open, tableSince(tableCondition(table), ended))
		}
	}
	const limit = livequality.MaxTables
	return open[:min(len(open), limit)], masked[:min(len(masked), limit)]
}

// tableSince removes what a table's condition says about the time up to `ended`, which may be zero.
func tableSince(t *choirv1.TableCondition, ended time.Time) *choirv1.TableCondition {
	if ended.IsZero() {
		return t
	}
	if t.ArrivedMs <= ended.Add(gapPeriod).UnixMilli() {
		t.UsualGapHours = 0
	}
	for _, ms := range []*int64{&t.ImportedMs, &t.ArrivedMs, &t.RefusedMs} {
		if *ms <= ended.UnixMilli() {
			*ms = 0
		}
	}
	if t.RefusedMs == 0 {
		t.Refusal = ""
		t.StillRefused = false
	}
	return t
}

// reportableModel returns a model's condition, or nil if its figures are silenced.
func (n *Node) reportableModel(name string) *choirv1.ModelCondition {
	silent, ended := n.silenceOfModel(name)
	if silent {
		return nil
	}
	m := n.live.Condition(name)
	m.Drifted = slices.DeleteFunc(m.Drifted,
		func(d *choirv1.DriftedColumn) bool { return driftReaches(d.Day, ended) })
	return m
}

// driftReaches reports whether a day's drift check may have read rows from before `ended`.
func driftReaches(day uint32, ended time.Time) bool {
	return !ended.IsZero() && day <= livequality.DayOf(ended)+livemetrics.BorrowedDays
}
