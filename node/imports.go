package node

import (
	"net/http"
	"time"

	"choir.example/internal/data/importlog"
	choirv1 "choir.example/proto/choir/v1"
)

// maxTableConditions is the maximum number of tables reported in a poll.
const maxTableConditions = 16

// tableConditions reports when each table last accepted rows and last rejected a file. It does not
// access the disk. Tables that cannot be opened are omitted, because they are reported as damage.
func (n *Node) tableConditions() (all []*choirv1.TableCondition) {
	tables, _ := n.tables.All()
	for _, table := range tables[:min(len(tables), maxTableConditions)] {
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

// handleRefusal records that a command rejected a file before sending it to the node.
func (n *Node) handleRefusal(r *http.Request) (any, error) {
	table, err := n.tables.Find(tableOf(r))
	if err != nil {
		return nil, err
	}
	return struct{}{}, table.NoteRefusal(r.Context(), importlog.Kind(r.URL.Query().Get("kind")))
}
