package jobspec

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/data/textvalue"
	"choir.example/internal/job/capability"
	"choir.example/internal/job/family"
	choirv1 "choir.example/proto/choir/v1"
)

// View returns the schema with the job's input encoding, which defines how columns are converted to
// model inputs. The encoding comes from the inputs setting, or from the model family if the family
// requires a particular one. Model architectures are derived from the returned schema. View returns
// nil if schema is nil.
func View(s *fedavg.Settings, schema *schemas.Schema) (*schemas.Schema, error) {
	if schema == nil {
		if cmp.Or(s.Inputs, schemas.InputsStandard) != schemas.InputsStandard {
			return nil, setting.Errorf("inputs",
				" applies only to data with a schema, but the job's examples have no schema; remove the "+
					"inputs setting")
		}
		return nil, nil
	}
	f := family.Part(s.Family(s.Architecture))
	if f.Has(capability.Trainer) {
		if view, err := withTexts(schema, s.Inputs); view != nil || err != nil {
			return view, err
		}
	}
	if err := schemas.CheckBuiltinLabel(schema); err != nil {
		return nil, err
	}
	view, err := schema.WithInputs(cmp.Or(s.Inputs, f.Inputs))
	if err != nil {
		return nil, err
	}
	needs := capability.Part{Key: "inputs", Name: "inputs: " + view.Inputs(),
		Needs: capability.Histograms | capability.Native, Instead: "use inputs: standard"}
	switch inputs := view.Inputs(); {
	case inputs == f.Inputs && inputs == schemas.InputsRawNaN:
		return view, nil
	case inputs == f.Inputs, inputs == schemas.InputsTailBins && f.Inputs == schemas.InputsBins:
		needs = capability.Part{Key: f.Key, Name: f.Name, Needs: capability.Histograms,
			Instead: f.Instead}
	case f.Inputs != "":
		return nil, setting.At("inputs", &capability.ConflictError{Part: needs.Or(""),
			Other:   f,
			Missing: "a model that accepts inputs other than " + f.Inputs})
	case view.Bins() != nil || inputs == schemas.InputsRawNaN || inputs == textvalue.Inputs:
		return nil, setting.Errorf("inputs",
			" is %s, which %s cannot read; expected standard, piecewise or raw", inputs, f.Name)
	// Standard and raw inputs need no histograms from the nodes, so there is nothing more to check.
	case inputs == schemas.InputsStandard || inputs == schemas.InputsRaw:
		return view, nil
	}
	return view, Declared{Family: f, Protection: protectionOf(s.Privacy)}.Check(needs)
}

// withTexts returns the schema with an input encoding that passes text columns to an external
// trainer as raw text. It returns nil if no column of the schema stores raw text.
func withTexts(schema *schemas.Schema, inputs string) (*schemas.Schema, error) {
	view, err := schema.WithInputs(textvalue.Inputs)
	switch {
	case err != nil || view.Inputs() != textvalue.Inputs:
		return nil, err
	case inputs != "" && inputs != schemas.InputsStandard && inputs != textvalue.Inputs:
		return nil, setting.Errorf("inputs",
			" is %.40q, but a trainer can receive raw texts only with standard inputs; remove inputs",
			inputs)
	}
	return view, nil
}

// UnusedColumnsNote returns a note that lists the columns that a tree model ignores. Trees can use
// only columns whose values are divided into bins. The result is "" if no column is ignored, if the
// schema's input encoding has no bins, or if view is nil.
func UnusedColumnsNote(view *schemas.Schema) string {
	if view == nil || view.Bins() == nil {
		return ""
	}
	var names []string
	columns := view.FeatureColumns()
	for i, b := range view.Bins() {
		if b.Count == 0 && !columns[i].FromHistory {
			names = append(names, columns[i].Name)
		}
	}
	if names == nil {
		return ""
	}
	return fmt.Sprintf("trees cannot use text, id or sequence columns, so they ignore %s; train a "+
		"network to use such columns",
		strings.Join(slices.Compact(names), ", "))
}

// viewOf returns the schema with the job's input encoding, as View does. Unlike View, it ignores
// the privacy settings of a job that starts from an existing release, and adds the job's name to
// errors.
func viewOf(
	spec *choirv1.JobSpec, s fedavg.Settings, schema *schemas.Schema,
) (*schemas.Schema, error) {
	// Some input encodings need histograms from the nodes. View rejects these encodings if the
	// privacy settings forbid histograms. A job that starts from a release reuses that release's
	// column statistics, so it needs no histograms. Clear its privacy settings to skip the check.
	if spec.Start != nil {
		s.Privacy = fedavg.Privacy{}
	}
	view, err := View(&s, schema)
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", spec.Name, err)
	}
	return view, nil
}
