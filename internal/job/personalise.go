package job

import (
	"reflect"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/jobspec"
	"choir.example/internal/predict/personal"
	"choir.example/model"
)

// Personalises reports whether nodes adapt the releases of a complete job to their own rows.
func (d *Description) Personalises() bool { return d.Personalise != nil && *d.Personalise }

// personalisesByDefault is for a job without its defaults. Whoever shapes a model by hand, or
// brings one, expects that model's answers.
func (d *Description) personalisesByDefault(b Basis) bool {
	unnamed := *d
	if reflect.DeepEqual(d.Architecture, model.Architecture{Name: model.TreesName}) {
		unnamed.Architecture = model.Architecture{}
	}
	imported := d.Start != "" && (b.Start == nil || isImported(b.Start) ||
		b.Start.Architecture.IsExternal() || b.hasKey("rounds") && d.Rounds == 0)
	return unnamed.HasDefaultSettings() && personal.SupportsSchema(b.Schema) && !imported &&
		!b.LegacyDefaults && !b.SharedOnly && !d.Privacy.Protects() && d.Publish != jobspec.PublishNone
}

// checkPersonalise refuses personal models that no node would make.
func (d *Description) checkPersonalise(schema *schemas.Schema) error {
	switch {
	case !d.Personalises():
		return nil
	case d.Privacy.Protects():
		return setting.Errorf("personalise", " is true, but a personal model holds its node's rows "+
			"without noise; leave it out, and let each owner decide with personalise: true in node.yaml")
	}
	return d.CheckPersonalisable(schema)
}

// CheckPersonalisable returns an error if the job wants personal models of a kind that does not
// exist.
func (d *Description) CheckPersonalisable(schema *schemas.Schema) error {
	if d.Personalises() &&
		(!personal.SupportsSchema(schema) || !d.FamilyPart().Has(capability.Native)) {
		return setting.Errorf("personalise", " is true, but only networks and trees for tables with a "+
			"boolean, category or numeric label can be adapted; leave it out")
	}
	return nil
}
