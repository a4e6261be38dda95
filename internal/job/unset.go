package job

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/job/mechanism"
	"choir.example/model"
)

// untaggedDefaults lists the keys that have a default if they are unset, but no "usual" tag that
// states it. Adding the tag would make a job file's explicit 0 an error.
var untaggedDefaults = []string{
	"architecture.hidden",
	"architecture.loss",
	"architecture.trees",
	"architecture.depth",
	"architecture.bins",
	"architecture.rate",
	"architecture.leaf_rows",
	"init",
	"local.optimiser.kind",
	"local.schedule.kind",
	"strategy.name",
	"strategy.staleness",
	"robust.rule",
	"robust.bucket",
	"compression.rounding",
	"privacy.noise",
	"privacy.cipher",
	"minimum_validation_rows",
	"goal",
	"where",
	"budget_rounds",
	"publish",
	"student.name",
	"student_hidden",
	"student_rate",
}

// formatSetting formats the value of one of d's keys for a list of changes. For an unset value, it
// gives the default that applies. `usual` is the default in the field's tag.
func (d *Description) formatSetting(key, usual string, v reflect.Value) string {
	switch applies := d.defaultOf(key, usual); {
	case !v.IsZero():
		return formatValue(v.Interface())
	case key == "privacy.updates": // a specification stores plain as the empty value
		return mechanism.Plain
	case applies == setting.NoDefault:
		return "none"
	case applies != "":
		return "the default (" + applies + ")"
	case slices.Contains(untaggedDefaults, key):
		return "the default"
	case v.Type() == reflect.TypeFor[*bool](): // see readOptionalBool
		return "false"
	case v.Kind() == reflect.Int:
		return fmt.Sprint(v.Interface())
	}
	return formatValue(v.Interface())
}

// defaultOf describes the value that applies if d leaves a key unset. It returns setting.NoDefault
// if none applies, and "" if nothing describes it.
func (d *Description) defaultOf(key, usual string) string {
	switch {
	case key == "local.epochs" && d.Local.Steps != 0, key == "local.steps":
		return setting.NoDefault
	case key == "inputs":
		return cmp.Or(d.FamilyPart().Inputs, schemas.InputsStandard)
	case key == "local.learning_rate" && d.Privacy.Protects() &&
		d.Local.Optimiser == (model.Optimiser{}):
		return "derived from the noise"
	case (key == "compression.range" || key == "compression.bits") &&
		d.Compression.Codec == fedavg.CodecAdaptive:
		return "set by the codec"
	}
	return usual
}
