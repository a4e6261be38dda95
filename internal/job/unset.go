package job

import (
	"cmp"
	"fmt"
	"reflect"

	"choir.example/fedavg"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// untaggedDefaults has the defaults that a specification leaves unset, for the fields without a
// "usual" tag. Adding the tag would make a job file's explicit 0 an error.
var untaggedDefaults = map[string]string{
	"architecture.hidden":     "[200, 200] for mlp, [64] for wide-deep",
	"architecture.loss":       "the loss of the named architecture",
	"architecture.trees":      "1000",
	"architecture.depth":      "6, or 3 for totals",
	"architecture.bins":       "32",
	"architecture.rate":       "0.12",
	"architecture.leaf_rows":  "1",
	"init":                    "random",
	"local.optimiser.kind":    "sgd",
	"local.schedule.kind":     "constant",
	"strategy.name":           "fedavg",
	"strategy.staleness":      "polynomial",
	"robust.rule":             "mean",
	"robust.bucket":           "1",
	"compression.rounding":    "nearest",
	"privacy.updates":         "plain",
	"privacy.noise":           "own",
	"privacy.cipher":          "aes",
	"minimum_validation_rows": "200",
	"goal":                    "every eligible node",
	"where":                   "all nodes",
	"budget_rounds":           "no limit",
	"publish":                 "a release",
	"student.name":            "a smaller network",
	"student_hidden":          "half of the model's width",
	"student_rate":            "local.learning_rate",
}

// formatSetting formats the value of one of d's keys for a list of changes. For an unset value, it
// gives the default that applies. `usual` is the default in the field's tag.
func (d *Description) formatSetting(key, usual string, v reflect.Value) string {
	switch applies := d.defaultOf(key, usual); {
	case !v.IsZero():
		return formatValue(v.Interface())
	case applies == setting.NoDefault:
		return "none"
	case applies != "":
		return "the default (" + applies + ")"
	case v.Type() == reflect.TypeFor[*bool](): // see readOptionalBool
		return "false"
	case v.Kind() == reflect.Int:
		return fmt.Sprint(v.Interface())
	}
	return formatValue(v.Interface())
}

// defaultOf describes the value that applies if d leaves a key unset. It returns setting.NoDefault
// if none applies, and "" if the zero value is taken literally.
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
	return cmp.Or(usual, untaggedDefaults[key])
}
