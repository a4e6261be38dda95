package predictcmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/safetensors"
	"choir.example/internal/present/names"
	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/predict"
	"choir.example/model/task"
)

// predictFromFile makes a prediction directly from a model file, in the same way as a node would.
func (c *Command) predictFromFile(t *cli.Terminal) error {
	var m *model.Model
	release, err := loadRelease(c, func(file []byte) (*predict.Release, error) {
		// An error is ignored here, because predict.Load below reports it.
		head, _, _ := safetensors.Detach(file)
		m, _ = model.Decode(head)
		return predict.Load(file)
	})
	if err != nil {
		return err
	}
	schema := m.Schema
	var known []tensorView
	for _, name := range release.Inputs {
		known = append(known, tensorView{Name: name, Datatype: "BYTES"})
	}
	if release.Image != "" {
		known = append(known, tensorView{Name: release.Image, Datatype: "BYTES"})
		if c.Values, err = rowsfile.WithImage(c.Values, release.Image, nil); err != nil {
			return err
		}
	}
	var label itemLabel
	history := schemas.PurchaseHistory(schema)
	if history != nil {
		label = itemLabel{history.Of, history.Name}
	}
	inputs, err := parseInputs(known, append(schema.Ignore, schema.Label), c.Values)
	if err != nil {
		return cmp.Or(label.check(c.Values), err)
	}
	label.warn(t, c.Values)
	values := map[string]any{}
	for _, in := range inputs {
		values[in.Name] = in.Data[0]
		var unknown schemas.Spellings
		if err := unknown.CheckInput(schema, in.Name, &schemas.Values{Mixed: in.Data}); err != nil {
			return usererr.WithHint(err,
				"if the training rows have this spelling, score a file with --as-is")
		}
	}
	if schema.Problem().UsesLog() && values[history.By] == "" {
		delete(values, history.By) // a guest
	}
	var got predict.Answer
	switch {
	case m.Problem() == schemas.Events:
		got, err = c.predictEvent(m, values)
	case c.Target != "" || c.Rerank != nil:
		err = usererr.Usage("the model was not trained on an event log", "omit --target and --rerank")
	default:
		got, err = release.Predict(values, predict.Options{Items: c.Items, Reasons: c.Reasons,
			Filter: &predict.Filter{Exclude: c.Exclude, Candidates: c.Candidates}})
	}
	if err != nil {
		return err
	}
	for _, line := range got.Warnings {
		fmt.Fprintf(t.Err, "choir: warning: %s\n", line)
	}
	response := prediction{ModelName: release.Name, Outputs: tensorViews(got.Outputs),
		Parameters: map[string]string{"variant": release.Variant}}
	if c.JSON() {
		return cli.PrintJSON(t.Out, response)
	}
	response.print(t.Out, release.Labels)
	_, err = fmt.Fprintf(t.Out, "model %s, %s, from %s\n", names.Display(release.Name),
		release.Variant, c.Name)
	return err
}

// loadRelease reads the model file c.Name and parses it with the given function, for prediction
// without a node.
func loadRelease[R any](c *Command, load func(file []byte) (*R, error)) (*R, error) {
	if c.URL != "" || c.Token != "" || c.CA != "" {
		return nil, usererr.Usage("--url, --token-file and --ca cannot be used with a model file",
			"omit these flags: choir predict "+filepath.Base(c.Name)+" KEY=VALUE …")
	}
	if c.OnlyNew {
		return nil, usererr.Usage("--only-new needs a node, because a model file has no purchases",
			"list the customer's items with --exclude")
	}
	if c.Items < 1 {
		return nil, usererr.Usage(fmt.Sprintf("--items is %d; expected at least 1", c.Items), "")
	}
	path := c.Name
	file, err := os.ReadFile(path)
	if err != nil {
		return nil, usererr.FileError("model", err)
	}
	release, err := load(file)
	if err == nil {
		return release, nil
	}
	if m, bad := model.DecodeAny(file); bad == nil && m.Schema == nil {
		return nil, usererr.WithHint(fmt.Errorf("%s has no schema, so the model's input columns "+
			"are unknown",
			path),
			"to get a model file that contains a schema, run choir train on data that has a schema")
	}
	if err = fmt.Errorf("%s: %w", path, err); errors.Is(err, model.ErrExternal) {
		return nil, usererr.WithHint(err, "this model can be run only by its external trainer; request "+
			"the prediction from a node that has the trainer")
	}
	return nil, err
}

// tensorViews converts the outputs for one row to the format of the prediction protocol.
func tensorViews(response []task.Tensor) (views []tensorView) {
	for _, a := range response {
		v := tensorView{Name: a.Name, Datatype: a.Datatype(), Shape: []int{1}}
		if a.Width > 0 {
			v.Shape = append(v.Shape, a.Width)
		}
		for i := range a.Len() {
			v.Data = append(v.Data, a.Value(i))
		}
		views = append(views, v)
	}
	return views
}
