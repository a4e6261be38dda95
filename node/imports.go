package node

import (
	"net/http"
	"time"

	"choir.example/internal/data/importlog"
	choirv1 "choir.example/proto/choir/v1"
)

// tableConditions returns, for each table, when it last accepted rows and when it last rejected a
// file. It does not access the disk. It omits tables that cannot be opened, because the node
// reports those separately as damaged.
func (n *Node) tableConditions() (all []*choirv1.TableCondition) {
	tables, _ := n.tables.All()
	for _, table := range tables {
		r := table.ImportLog()
		all = append(all, &choirv1.TableCondition{
			Table:         table.Schema().Name,
			ImportedMs:    r.Imported.Time().UnixMilli(),
			ArrivedMs:     r.Arrived.Time().UnixMilli(),
			UsualGapHours: uint32(r.UsualGap() / time.Hour),
			RefusedMs:     r.Refusal.At.Time().UnixMilli(),
			Refusal:       string(r.Refusal.Kind),
			StillRefused:  r.StillRefused(),
		})
	}
	return all
}

// handleRefusal records a rejected file in the table's import log. An import command sends this
// request when the command itself rejects a file, so that the file never reaches the node.
func (n *Node) handleRefusal(r *http.Request) (any, error) {
	table, err := n.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return struct{}{}, table.NoteRefusal(r.Context(), importlog.Kind(r.URL.Query().Get("kind")))
}
