package boosters

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/modelimport"
)

// CompatibilityWarnings returns warnings if an XGBoost or LightGBM model file has an untested
// version or unknown keys.
func CompatibilityWarnings(file []byte) []string {
	switch modelimport.KindOf(file) {
	case modelimport.XGBoost:
		return xgbWarnings(replaceNonFinite(file))
	case modelimport.LightGBM:
		return lgbWarnings(string(file))
	}
	return nil
}

// The oldest and newest XGBoost versions that are covered by files in testdata.
var oldestXGBoost, newestXGBoost = []int{2, 1}, []int{3, 4}

func xgbWarnings(file []byte) (warnings []string) {
	var head struct{ Version [2]int }
	if err := json.Unmarshal(file, &head); err != nil {
		return nil // A malformed file gives no warnings, because Read rejects it with an error.
	}
	version := head.Version[:]
	if slices.Compare(version, oldestXGBoost) < 0 || slices.Compare(version, newestXGBoost) > 0 {
		release := func(v []int) string { return fmt.Sprintf("%d.%d", v[0], v[1]) }
		warnings = append(warnings, modelimport.VersionWarnings("XGBoost version", release(version),
			release(oldestXGBoost)+" to "+release(newestXGBoost)))
	}
	var keys modelimport.UnknownKeys
	keys.AddJSON(file, xgbLayout())
	return append(warnings, keys.Warnings("keys")...)
}

// xgbLayout returns the known keys of an XGBoost file: the keys that are read, and the keys that do
// not affect predictions. The contents of learner.attributes are user-defined, so they are not
// checked.
func xgbLayout() modelimport.Layout {
	const booster = "learner.gradient_booster"
	layout := modelimport.Layout{
		"": "learner version",
		"learner": "attributes feature_names feature_types gradient_booster learner_model_param " +
			"objective",
		"learner.learner_model_param": "base_score boost_from_average num_class num_feature " +
			"num_target",
		"learner.objective": "name poisson_regression_param pseudo_huber_param " +
			"quantile_loss_param reg_loss_param softmax_multiclass_param tweedie_regression_param",
		booster:             "name model gbtree weight_drop",
		booster + ".gbtree": "name model",
	}
	for _, model := range []string{booster + ".model", booster + ".gbtree.model"} {
		layout[model] = "cats gbtree_model_param iteration_indptr tree_info trees weight_drop"
		layout[model+".cats"] = "enc feature_segments sorted_idx"
		layout[model+".cats.enc"] = "offsets type values"
		layout[model+".gbtree_model_param"] = "num_parallel_tree num_trees"
		layout[model+".trees"] = "base_weights categories categories_nodes categories_segments " +
			"categories_sizes default_left id left_children loss_changes parents right_children " +
			"split_conditions split_indices split_type sum_hessian tree_param"
		layout[model+".trees.tree_param"] = "num_deleted num_feature num_nodes size_leaf_vector"
	}
	return layout
}

// lgbKeys lists the known keys of a LightGBM file's header and trees. The lines after the trees
// only describe the training run and are not checked.
const lgbKeys = `tree version num_class num_tree_per_iteration label_index max_feature_idx objective
	average_output feature_names monotone_constraints feature_infos tree_sizes
	Tree num_leaves num_cat split_feature split_gain threshold decision_type left_child right_child
	leaf_value leaf_weight leaf_count internal_value internal_weight internal_count cat_boundaries
	cat_threshold is_linear shrinkage`

func lgbWarnings(file string) (warnings []string) {
	text, _, _ := strings.Cut(file, "\nend of trees")
	known, version := strings.Fields(lgbKeys), ""
	var keys modelimport.UnknownKeys
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), "=")
		if key == "version" {
			version = value
		} else if key != "" && !slices.Contains(known, key) {
			keys.Add(key)
		}
	}
	if version != "v3" && version != "v4" {
		warnings = append(warnings, modelimport.VersionWarnings("LightGBM format", version, "v3 and v4"))
	}
	return append(warnings, keys.Warnings("keys")...)
}
