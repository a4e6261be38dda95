package jobfile

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"choir.example/cmd/choir/internal/client"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/present/format"
	"choir.example/internal/present/overview"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
	"choir.example/node/store"
	choirv1 "choir.example/proto/choir/v1"
)

// Exclusion is a node that a job may invite now, but that could not train after a job update.
type Exclusion struct {
	Node   string `json:"node"`
	Reason string `json:"reason"`
}

// listExclusions sets s.Excluded and prints it.
func (s *Submission) listExclusions(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus, stderr io.Writer,
) error {
	misfit, err := s.tableMisfit(ctx, f, present)
	if err != nil {
		return err
	}
	nodes, err := f.Nodes(ctx)
	if err != nil {
		return client.Explain(err)
	}
	s.Excluded = []Exclusion{}
	byReason := map[string][]string{}
	for _, n := range nodes {
		var why string
		switch node := (state.Node{Labels: n.Labels, Revoked: n.Revoked}); {
		case !node.May(present.Spec):
			continue
		case !node.May(s.Spec):
			why = "the node's labels do not match the where setting"
		case n.Protocol >= max(present.Spec.Protocol, protocol.Floor) && n.Protocol < s.Spec.Protocol:
			why = "the node runs an older version of choir; upgrade it"
		case misfit != "" && !slices.Contains(s.LocalNodes, n.Name):
			why = "unless the table was already changed, " + misfit +
				"; after the update, the owner must run choir data schema --accept"
		default:
			continue
		}
		s.Excluded = append(s.Excluded, Exclusion{n.Name, why})
		byReason[why] = append(byReason[why], n.Name)
	}
	for _, why := range slices.Sorted(maps.Keys(byReason)) {
		fmt.Fprintf(stderr, "choir: warning: the update would exclude %s: %s\n",
			overview.Nodes(byReason[why]), format.OneLine(why))
	}
	return nil
}

// tableMisfit says why the updated job could not read a table that has the job's current schema.
// Nodes do not report their schemas, so that table stands for all of them.
func (s *Submission) tableMisfit(
	ctx context.Context, f *client.Federation, present *choirv1.JobStatus,
) (string, error) {
	table, err := f.JobSchema(ctx, present.Spec)
	if table == nil || err != nil {
		return "", err
	}
	next, err := jobspec.Schema(s.Spec)
	if next == nil || err != nil || next.Digest() == table.Digest() {
		return "", err
	}
	encoded := present.TableSettings
	if len(encoded) == 0 { // an older version submitted the job
		encoded = s.TableSettings
	}
	settings, err := tablespec.Parse(encoded)
	table = schemas.WithoutHistoryColumns(table) // nodes compute these columns; no table stores them
	table.Grow = settings.Grow
	cancelled := tablespec.LabelOf(next, nil).CancellationConflict(table)
	return cmp.Or(store.Misfit(table, next), cancelled), err
}
