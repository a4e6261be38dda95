package predictcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/growth"
	"choir.example/internal/data/schemas"
	"choir.example/internal/platform/pause"
	"choir.example/internal/usererr"
)

// A node downloads a new release shortly after the job finishes. If the model is not found, the
// command therefore retries every releasePollInterval until releaseWait has passed.
const (
	releaseWait         = 2 * time.Second
	releasePollInterval = 100 * time.Millisecond
)

// modelInputs holds the inputs and the model metadata needed for a prediction request.
type modelInputs struct {
	columns []tensorView // inputs with their values
	outputs []tensorName
	labels  []string // class names, in the order of the probabilities
	label   itemLabel
}

type tensorName struct {
	Name string `json:"name"`
}

// inputs requests the model's metadata from the node, and parses the KEY=VALUE arguments into the
// model's inputs.
func (s *predictionClient) inputs(
	ctx context.Context, path string, values []string,
) (a modelInputs, err error) {
	var meta struct {
		Inputs     []tensorView `json:"inputs"`
		Outputs    []tensorName `json:"outputs"`
		Properties struct {
			Labels, Identity, Image string
			Ignored, Time           string
			Item, History           string
			ImageShape              string `json:"image_shape"`
			Computed                string
		}
	}
	err = s.call(ctx, http.MethodGet, path, nil, &meta)
	var missing *notFoundError
	for left := releaseWait; errors.As(err, &missing) && left > 0; left -= releasePollInterval {
		if pause.For(ctx, releasePollInterval) != nil {
			break
		}
		err = s.call(ctx, http.MethodGet, path, nil, &meta)
	}
	if err != nil {
		return a, err
	}
	a.outputs = meta.Outputs
	s.allowGeneration(slices.Contains(a.outputs, tensorName{"text"}))
	if text := meta.Properties.Labels; text != "" {
		if err := json.Unmarshal([]byte(text), &a.labels); err != nil {
			return a, fmt.Errorf("decode the model's labels: %w", err)
		}
	}
	// The model also lists an input that combines all features in one tensor. Drop it, and keep
	// only the inputs for single columns.
	columns := slices.DeleteFunc(meta.Inputs, func(in tensorView) bool { return len(in.Shape) > 1 })
	// Accept the table's key and owner columns as extra inputs. Their values are used later, when
	// the prediction's outcome is reported.
	var further []string
	if err := json.Unmarshal([]byte(cmp.Or(meta.Properties.Identity, "[]")), &further); err != nil {
		return a, fmt.Errorf("decode the key columns of the model's table: %w", err)
	}
	for _, name := range further {
		columns = append(columns, tensorView{Name: name, Datatype: "BYTES"})
	}
	var computed []string
	if err := json.Unmarshal([]byte(cmp.Or(meta.Properties.Computed, "[]")), &computed); err != nil {
		return a, fmt.Errorf("decode the model's history features: %w", err)
	}
	for _, name := range computed {
		columns = append(columns, tensorView{Name: name, Datatype: "FP64"})
	}
	if name := meta.Properties.Image; name != "" {
		columns = append(columns, tensorView{Name: name, Datatype: "BYTES"})
		if values, err = rowsfile.WithResized(values, name, meta.Properties.ImageShape); err != nil {
			return a, err
		}
	}
	var ignored []string
	if err := json.Unmarshal([]byte(cmp.Or(meta.Properties.Ignored, "[]")), &ignored); err != nil {
		return a, fmt.Errorf("decode the model's ignored columns: %w", err)
	}
	for i := range columns {
		// Send the time column as text, because the user may give its value as a date.
		if columns[i].Name == meta.Properties.Time {
			columns[i].Datatype = "BYTES"
		}
	}
	a.columns, err = parseInputs(columns, ignored, values)
	a.label = itemLabel{meta.Properties.Item, meta.Properties.History}
	return a, cmp.Or(a.label.check(values), err)
}

// parseInputs converts KEY=VALUE arguments into the input tensors for one row. It skips the keys of
// ignored columns, so that users can pass a complete row of an exported file.
func parseInputs(known []tensorView, ignored, values []string) ([]tensorView, error) {
	out := []tensorView{}
	for _, text := range values {
		key, value, ok := strings.Cut(text, "=")
		if !ok {
			return nil, usererr.Usage(fmt.Sprintf("%q is not KEY=VALUE", text),
				"for example: choir predict NAME pages=12 weekend=true")
		}
		i := slices.IndexFunc(known, func(in tensorView) bool { return in.Name == key })
		if i < 0 && slices.Contains(ignored, key) {
			continue
		}
		if i < 0 {
			return nil, usererr.Usage(fmt.Sprintf("the model has no input %q", key),
				usererr.Suggest(key, inputNames(known)))
		}
		if slices.ContainsFunc(out, func(in tensorView) bool { return in.Name == key }) {
			return nil, usererr.Usage(fmt.Sprintf("%s is given twice", key), "")
		}
		datatype := known[i].Datatype
		if schemas.IsPercentage(value) { // only the model's schema knows its scale
			datatype = "BYTES"
		}
		v, err := parseInput(datatype, value)
		if err != nil {
			return nil, usererr.Usage(fmt.Sprintf("%s is %q; expected %v", key, value, err), "")
		}
		out = append(out, tensorView{Name: key, Datatype: datatype, Shape: []int{1}, Data: []any{v}})
	}
	if len(out) == 0 {
		return nil, usererr.Usage("no inputs were given",
			"pass KEY=VALUE for the inputs that you know: "+joinFirst(inputNames(known))+
				"; or pass a data file")
	}
	return out, nil
}

// joinFirst joins words with commas, truncating a long list with an ellipsis.
func joinFirst(words []string) string {
	const maxShown = 20
	if len(words) <= maxShown {
		return strings.Join(words, ", ")
	}
	return strings.Join(words[:maxShown], ", ") + " …"
}

func inputNames(inputs []tensorView) (out []string) {
	for _, in := range inputs {
		out = append(out, in.Name)
	}
	return slices.Compact(out)
}

// parseInput converts value to an input's datatype. An empty string means a missing value.
func parseInput(datatype, value string) (any, error) {
	if value == "" && datatype != "BYTES" {
		return nil, nil
	}
	switch datatype {
	case "BOOL":
		row, flag := make(schemas.Row, 1),
			&schemas.Schema{Columns: []schemas.Column{{Kind: schemas.Boolean}}}
		// Parse the value as if it came from a data file, so that the same spellings of true and
		// false are accepted.
		if growth.New(flag).Set(row, "", value) != nil {
			return nil, errors.New("true or false")
		}
		return row[0] == 1, nil
	case "BYTES":
		return value, nil
	}
	x, err := strconv.ParseFloat(value, 64)
	if err != nil || math.IsNaN(x) || math.IsInf(x, 0) {
		return nil, errors.New("a number")
	}
	return x, nil
}
