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

// Personalises reports whether nodes adapt the job's releases to their own rows. Call it after
// Complete.
func (d *Description) Personalises() bool { return d.Personalise != nil && *d.Personalise }

// personalisesByDefault reports whether nodes create personal models if the job omits the
// `personalise` setting. Call it before the other defaults are filled in. It returns false for a
// custom or imported model, because users do not expect nodes to alter a model that they supplied.
func (d *Description) personalisesByDefault(b Basis) bool {
	unnamed := *d
	if reflect.DeepEqual(d.Architecture, model.Architecture{Name: model.TreesName}) {
		unnamed.Architecture = model.Architecture{}
	}
	imported := d.Start != "" && (b.Start == nil || b.Start.IsImported() ||
		b.Start.Architecture.IsExternal() || b.hasKey("rounds") && d.Rounds == 0)
	return unnamed.HasDefaultSettings() && personal.SupportsSchema(b.Schema) && !imported &&
		!d.Privacy.Protects() && d.Publish != jobspec.PublishNone
}

// checkPersonalise rejects the setting "personalise: true" if nodes would not create personal
// models for the job.
func (d *Description) checkPersonalise(schema *schemas.Schema) error {
	switch {
	case !d.Personalises():
		return nil
	case d.Privacy.Protects():
		return setting.Errorf("personalise", " is true in a private job, but personal models are "+
			"trained on a node's rows without noise; remove the setting from the job (each node owner can "+
			"still opt in with personalise: true in node.yaml)")
	}
	return d.CheckPersonalisable(schema)
}

// CheckPersonalisable returns an error if the job enables personal models for a kind of model or
// schema that does not support them.
func (d *Description) CheckPersonalisable(schema *schemas.Schema) error {
	if d.Personalises() && !d.FamilyPart().UsesLog &&
		(!personal.SupportsSchema(schema) || !d.FamilyPart().Has(capability.Native)) {
		return setting.Errorf("personalise", " is true, but personal models are supported only for "+
			"networks and trees on tables with a boolean, category or numeric label; remove it")
	}
	return nil
}
