package rounds

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/data/merge"
	"choir.example/internal/data/schemas"
	"choir.example/internal/eval/livequality"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/job/tablespec"
	"choir.example/internal/state"
	choirv1 "choir.example/proto/choir/v1"

	"google.golang.org/protobuf/proto"
)

// maxAddedBytes limits the values that are added before one run, with the names of their nodes and
// columns. They must fit in a Raft log entry. The remaining values wait for the next run.
const maxAddedBytes = state.MaxCommand / 2

// proposedValue is one value of a node's proposal.
type proposedValue struct {
	node, column, value string
	rank                int // position in the proposal
}

// addProposedValues adds the values that nodes propose to the schema of a job whose run is due. It
// reports whether the job has changed. After a failure, the run uses the current schema.
func (rs *Rounds) addProposedValues(
	ctx context.Context, s *state.State, j *state.Job, now int64, term uint64,
) bool {
	if !s.MayExtend(j, now) {
		return false
	}
	rs.refusedValues.Delete(j.Name)
	cmd, err := rs.extension(ctx, s, j, now, term)
	if cmd != nil && err == nil {
		err = rs.ProposeAsLeader(ctx, cmd)
	}
	if err != nil && ctx.Err() == nil {
		rs.refuseValues(j, err)
	}
	return rs.Replica.State().Jobs[j.Name] != j
}

// extension returns the command that adds the proposed values, or nil if there are none.
func (rs *Rounds) extension(
	ctx context.Context, s *state.State, j *state.Job, now int64, term uint64,
) (*choirv1.Command, error) {
	was, err := rs.ParsedJob(j)
	if err != nil {
		return nil, err
	}
	next, e := was, &choirv1.SchemaExtension{Revision: j.Revision()}
	proposed := rs.proposedValues(ctx, s, j, was.Schema)
	for _, column := range j.Shareable {
		if len(proposed[column]) == 0 {
			continue
		}
		wider, added, err := rs.extendColumn(j, next, column, proposed[column])
		if err != nil {
			rs.refuseValues(j, fmt.Errorf("column %s: %w", column, err))
			continue
		}
		next, e.Added = wider, append(e.Added, added...)
	}
	if len(e.Added) == 0 {
		return nil, nil
	}
	e.Schema, e.DropsStart = next.spec.Schema, !sameParameters(was.Network, next.Network)
	cmd := state.Extend(j.Name, e, now, term)
	if _, tooLarge := state.Encode(cmd); tooLarge != nil || jobspec.IsOutline(j.MustSpec()) {
		outline := proto.CloneOf(next.spec)
		_, stored := rs.StoreBlob(ctx, outline.Schema)
		if err := cmp.Or(stored, jobspec.Outline(outline)); err != nil {
			return nil, err
		}
		e.Schema, e.SchemaBlob = outline.Schema, outline.SchemaBlob
	}
	return cmd, rs.checkExtension(ctx, s, j, next, cmd)
}

// proposedValues returns, by column, the proposed values that the schema lacks and has room for.
// The nodes take turns, so that one node cannot use up the limits.
func (rs *Rounds) proposedValues(
	ctx context.Context, s *state.State, j *state.Job, schema *schemas.Schema,
) map[string][]proposedValue {
	var all []proposedValue
	conditions := rs.presence.Conditions(ctx, s, rs.presence.Fleet(ctx, s))
	for _, node := range s.Eligible(j.MustSpec()) {
		for _, p := range conditions[node].Decode().GetProposals() {
			if p.Job != j.Name || !slices.Contains(j.Shareable, p.Column) {
				continue
			}
			for rank, value := range p.Values {
				all = append(all, proposedValue{node, p.Column, value, rank})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b proposedValue) int { return a.rank - b.rank })
	listed := map[columnValue]bool{}
	for _, c := range schema.Columns {
		for _, value := range c.Categories {
			listed[columnValue{c.Name, value}] = true
		}
	}
	const framingBytes = 12
	byColumn, size := map[string][]proposedValue{}, 0
	for _, v := range all {
		key := columnValue{v.column, v.value}
		if listed[key] || len(byColumn[v.column]) >= livequality.ListRoom(schema, v.column) {
			continue
		}
		size += len(v.node) + len(v.column) + len(v.value) + framingBytes
		if size > maxAddedBytes {
			break
		}
		byColumn[v.column], listed[key] = append(byColumn[v.column], v), true
	}
	return byColumn
}

type columnValue struct{ column, value string }

// extendColumn returns job p with the proposed values in one column, and the values that were new.
func (rs *Rounds) extendColumn(
	j *state.Job, p *ParsedJob, column string, proposed []proposedValue,
) (next *ParsedJob, added []*choirv1.AddedValues, err error) {
	k := schemas.ColumnIndex(p.Schema, column)
	values, proposer := []string{}, map[string]string{}
	for _, v := range proposed {
		values, proposer[v.value] = append(values, v.value), v.node
	}
	settings, err := tablespec.Parse(j.TableSettings)
	if err != nil {
		return nil, nil, err
	}
	source := &schemas.Schema{Columns: []schemas.Column{p.Schema.Columns[k]}}
	source.Columns[0].Categories = values
	schema, err := settings.Extend(p.Schema, merge.Source{Name: "the proposals", Schema: source})
	if err != nil {
		return nil, nil, err
	}
	byNode := map[string]*choirv1.AddedValues{}
	for _, value := range schema.Columns[k].Categories[len(p.Schema.Columns[k].Categories):] {
		node := proposer[value]
		if byNode[node] == nil {
			byNode[node] = &choirv1.AddedValues{Node: node, Column: column}
			added = append(added, byNode[node])
		}
		byNode[node].Values = append(byNode[node].Values, value)
	}
	spec := proto.CloneOf(p.spec)
	spec.Schema = schema.Encode()
	if next, err = ParseJob(spec, &rs.Config); err != nil {
		return nil, nil, err
	}
	_, err = rs.Memory.Check(spec, 0)
	return next, added, cmp.Or(err, p.checkShape(next))
}

// checkExtension returns an error if extending the job to `next` has a cost that only an operator
// may accept, or if the job could not start its run afterwards.
func (rs *Rounds) checkExtension(
	ctx context.Context, s *state.State, j *state.Job, next *ParsedJob, cmd *choirv1.Command,
) error {
	b, err := rs.baseline(ctx, next, true)
	switch {
	case err != nil:
		return err
	case b != nil && !b.Comparable:
		return errors.New("the job's models could not be compared with the served release")
	case s.KeepsWeights(j) && len(b.GetStart()) == 0:
		return errors.New("the job would lose its pretrained weights")
	}
	c := cmd.GetControlJob()
	again := state.Again(j.Name, c.TimeMs, c.Term)
	again.GetControlJob().Baseline = b
	for _, step := range []*choirv1.Command{cmd, again} {
		encoded, err := state.Encode(step)
		if err != nil {
			return err
		}
		if s, err = state.Apply(s, s.Index+1, c.Term, encoded); err != nil {
			return err
		}
	}
	if held := s.Jobs[j.Name]; held.Wakes > 0 {
		return errors.New(held.Why().String())
	}
	return nil
}

// ProposalStatus reports whether nodes propose values that a job's schema has room for. If this
// coordinator refused to add values before the last run, it also returns the reason.
func (rs *Rounds) ProposalStatus(
	ctx context.Context, s *state.State, j *state.Job,
) (proposed bool, refusal string) {
	if !s.TakesProposals(j, rs.Config.Now()) {
		return false, ""
	}
	if p, err := rs.ParsedJob(j); err != nil || len(rs.proposedValues(ctx, s, j, p.Schema)) == 0 {
		return false, ""
	}
	why, _ := rs.refusedValues.Load(j.Name)
	refusal, _ = why.(string)
	return true, refusal
}

func (rs *Rounds) refuseValues(j *state.Job, err error) {
	rs.Config.Log.Warn("cannot add proposed values to a job's schema", "job", j.Name, "error", err)
	rs.refusedValues.Store(j.Name, err.Error())
}
