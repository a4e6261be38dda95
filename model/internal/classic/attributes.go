package classic

import (
	"maps"
	"slices"
	"strings"

	"choir.example/internal/modelimport"
	"choir.example/model/internal/onnxfile"
)

// treeAttributes lists the attributes common to all ONNX tree operators. listedAttributes extends
// that list with the attributes of the older operators TreeEnsembleClassifier and
// TreeEnsembleRegressor.
const (
	treeAttributes = "post_transform nodes_featureids nodes_modes nodes_hitrates nodes_truenodeids " +
		"nodes_falsenodeids nodes_missing_value_tracks_true "
	listedAttributes = treeAttributes + "nodes_treeids nodes_nodeids nodes_values base_values " +
		"nodes_values_as_tensor base_values_as_tensor nodes_hitrates_as_tensor "
)

// attributes lists the known attributes of each operator: those that the importer reads, and those
// that do not affect predictions.
var attributes = map[string]string{
	"Cast":          "to saturate round_mode",
	"Reshape":       "allowzero",
	"Concat":        "axis",
	"Gather":        "axis",
	"Softmax":       "axis",
	"ReduceSum":     "axes keepdims noop_with_empty_axes",
	"Normalizer":    "norm",
	"Scaler":        "offset scale",
	"Imputer":       "imputed_value_floats replaced_value_float",
	"OneHotEncoder": "cats_int64s cats_strings zeros",
	"ZipMap":        "classlabels_int64s classlabels_strings",
	"LabelEncoder": "keys_floats keys_int64s keys_strings values_floats values_int64s " +
		"values_strings default_float default_int64 default_string",
	"LinearRegressor": "coefficients intercepts post_transform targets",
	"LinearClassifier": "coefficients intercepts post_transform multi_class classlabels_ints " +
		"classlabels_strings",
	"TreeEnsemble": treeAttributes + "aggregate_function n_targets tree_roots nodes_splits " +
		"nodes_trueleafs nodes_falseleafs leaf_targetids leaf_weights membership_values",
	"TreeEnsembleRegressor": listedAttributes + "aggregate_function n_targets target_ids " +
		"target_nodeids target_treeids target_weights target_weights_as_tensor",
	"TreeEnsembleClassifier": listedAttributes + "classlabels_int64s classlabels_strings " +
		"class_ids class_nodeids class_treeids class_weights class_weights_as_tensor",
}

// UnknownAttributes returns a warning about the attributes that Import ignores, if there are any.
func UnknownAttributes(g *onnxfile.Graph) []string {
	output, err := predictionOutput(g)
	if err != nil {
		return nil // An invalid graph gives no warnings, because Import rejects it with an error.
	}
	var unknown modelimport.UnknownKeys
	for _, n := range dependencies(g, output) {
		if operators[n.Op] == nil && !slices.Contains(postOperators, n.Op) {
			continue // An unknown operator needs no warning, because Import rejects it with an error.
		}
		known := strings.Fields(attributes[n.Op])
		for _, name := range slices.Sorted(maps.Keys(n.Attributes)) {
			if !slices.Contains(known, name) {
				unknown.Add(n.Op + "." + name)
			}
		}
	}
	return unknown.Warnings("attributes")
}
