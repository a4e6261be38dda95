package node

import (
	"slices"
	"time"

	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// ImportEvent is an import, or a rejected file.
type ImportEvent struct {
	Table    string    `json:"table"`
	Time     time.Time `json:"time"`
	File     string    `json:"file,omitempty"`
	Rows     int       `json:"rows"` // those that are still stored
	Rejected string    `json:"rejected,omitempty"`
}

func recentImports(tables []*store.Store) (all []ImportEvent) {
	for _, table := range tables {
		name, log, imports := table.Schema().Name, table.ImportLog(), table.List()
		slices.SortStableFunc(imports, func(a, b store.Import) int { return a.Time.Compare(b.Time) })
		for _, one := range imports[max(0, len(imports)-5):] {
			all = append(all, ImportEvent{name, one.Time, one.File, one.Rows, ""})
		}
		if r := log.Refusal; r.Kind != "" {
			all = append(all,
				ImportEvent{Table: name, Time: r.Time().UTC(), File: r.File, Rejected: string(r.Kind)})
		}
	}
	slices.SortStableFunc(all, func(a, b ImportEvent) int { return a.Time.Compare(b.Time) })
	slices.Reverse(all)
	return all
}

// tableConditions returns, for each table, when it last accepted rows and when it last rejected a
// file. It does not access the disk. It omits tables that cannot be opened, because the node
// reports those separately as damaged.
func (n *Node) tableConditions() (all []*choirv1.TableCondition) {
	tables, _ := n.tables.All()
	for _, table := range tables {
		all = append(all, tableCondition(table))
	}
	return all
}

func tableCondition(table *store.Store) *choirv1.TableCondition {
	r := table.ImportLog()
	return &choirv1.TableCondition{
		Table:         table.Schema().Name,
		ImportedMs:    r.Imported.Time().UnixMilli(),
		ArrivedMs:     r.Arrived.Time().UnixMilli(),
		UsualGapHours: uint32(r.TypicalGap() / time.Hour),
		RefusedMs:     r.Refusal.At.Time().UnixMilli(),
		Refusal:       string(r.Refusal.Kind),
		StillRefused:  r.StillRefused(),
	}
}
