package audit

import (
	"fmt"
	"slices"
)

// kindSchemaExtended is the kind of a SchemaExtended record.
const kindSchemaExtended Kind = 74

// SchemaExtended records that the leader added proposed values to the schema of an idle job. The
// job keeps its terms and its approval. The state of its strategy is reset.
type SchemaExtended struct {
	Job   string
	Spec  [32]byte // digest of the job specification that applies after this record
	Added []AddedValues
}

// AddedValues lists the values that a node's proposal added to a column. A value that several nodes
// proposed is listed for one of them.
type AddedValues struct {
	Node, Column string
	Values       []string
}

// Kind returns kindSchemaExtended.
func (*SchemaExtended) Kind() Kind { return kindSchemaExtended }

func (r *SchemaExtended) visit(v visitor) {
	v.str(&r.Job)
	v.digest(&r.Spec)
	list(v, &r.Added, func(a *AddedValues) {
		v.str(&a.Node)
		v.str(&a.Column)
		list(v, &a.Values, v.str)
	})
}

func (h *history) extendSchema(r *SchemaExtended) error {
	j, err := h.idleJob(r.Job)
	if err == nil {
		err = h.checkJobAllowed(r.Job)
	}
	if err != nil {
		return fmt.Errorf("%v: %w", r.Kind(), err)
	}
	switch _, masked := j.terms.Masking(); {
	case j.terms == nil || masked || j.terms.Protects() || len(h.ledger.Cap) > 0 || h.masks != Masks{}:
		return fmt.Errorf("job %s added proposed values, which requires a plain job and a policy that "+
			"neither caps epsilon nor requires secure aggregation", r.Job)
	case !j.waiting || j.update != nil:
		return fmt.Errorf("job %s added proposed values during a run or with a pending update", r.Job)
	case len(r.Added) == 0:
		return fmt.Errorf("the schema of job %s was extended without any values", r.Job)
	}
	for _, a := range r.Added {
		if !slices.Contains(j.terms.Scope.Shareable, a.Column) {
			return fmt.Errorf("the terms of job %s allow no proposals for column %q", r.Job, a.Column)
		}
	}
	j.spec, j.strategy, j.steps = r.Spec, [32]byte{}, nil
	return nil
}
