package inference

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/jsonvalue"
	"choir.example/internal/predict/predictor"
	"choir.example/model/task"
)

// output is an output tensor in a reply.
type output struct {
	task.Tensor
	packed bool // whether the output is sent as binary data instead of JSON
}

// shape returns the shape of an output with n rows. n is -1 for a variable number of rows.
func shape(t *task.Tensor, n int) []int {
	if t.Width == 0 {
		return []int{n}
	}
	return []int{n, t.Width}
}

// outputChoice is an output to include in a reply.
type outputChoice struct {
	name   string
	packed bool
}

// selectOutputs returns the outputs that a request selects. It returns an error for unknown
// outputs.
func (r *inferRequest) selectOutputs(
	known []task.Tensor, titles bool,
) (all []outputChoice, err error) {
	packed, _ := parameter(r.Parameters, "binary_data_output").(bool)
	if titles {
		known = append(slices.Clip(known), task.Tensor{Name: titlesOutput})
	}
	if len(r.Outputs) == 0 {
		for _, t := range known {
			all = append(all, outputChoice{t.Name, packed})
		}
		return all, nil
	}
	for _, o := range r.Outputs {
		if !slices.ContainsFunc(known, func(t task.Tensor) bool { return t.Name == o.Name }) &&
			o.Name != predictor.Reasons {
			return nil, fmt.Errorf("unknown output %.100q; the model's outputs are %s",
				o.Name, listOutputNames(known))
		}
		if isChosen(all, o.Name) {
			return nil, fmt.Errorf("output %s is requested twice", o.Name)
		}
		for _, name := range []string{"classification", "shared_memory_region"} {
			if parameter(o.Parameters, name) != nil {
				return nil, fmt.Errorf("output %s: parameter %s is not supported", o.Name, name)
			}
		}
		c := outputChoice{o.Name, packed}
		if own, errReply := parameter(o.Parameters, "binary_data").(bool); errReply {
			c.packed = own
		}
		all = append(all, c)
	}
	if titles && !isChosen(all, titlesOutput) {
		all = append(all, outputChoice{titlesOutput, packed})
	}
	return all, nil
}

func isChosen(chosen []outputChoice, name string) bool {
	return slices.ContainsFunc(chosen, func(c outputChoice) bool { return c.name == name })
}

// listOutputNames returns the valid output names as text for an error message.
func listOutputNames(known []task.Tensor) string {
	var names []string
	for _, t := range known {
		names = append(names, t.Name)
	}
	return strings.Join(names, ", ") + " and " + predictor.Reasons
}

// outputs runs a prediction and returns the output tensors that the request selected. The "reasons"
// output, which explains each prediction, is computed only if the request lists it explicitly.
func (m *release) outputs(
	q predictor.Request, chosen []outputChoice, mix *servedMix, warnings *predictor.Warnings,
	space *scratch,
) ([]output, error) {
	q.Reasons = isChosen(chosen, predictor.Reasons)
	answer, err := m.predictor.Predict(q, warnings, &space.logits)
	if errors.Is(err, predictor.ErrRequest) {
		return nil, newRequestError(failedOutputs, err)
	} else if err != nil {
		return nil, err
	}
	answer = m.replies.add(mix.addWindow(answer, space.read))
	if isChosen(chosen, titlesOutput) {
		if answer, err = m.catalogue.addTitles(answer, warnings); err != nil {
			return nil, err
		}
	}
	m.countAlerts(answer)
	out := make([]output, 0, len(chosen))
	for _, c := range chosen {
		i := slices.IndexFunc(answer, func(t task.Tensor) bool { return t.Name == c.name })
		out = append(out, output{answer[i], c.packed})
	}
	return out, nil
}

// countAlerts counts the rows whose predicted probability reached the job's alert threshold, and
// adds that number to the release's Prometheus counter.
func (m *release) countAlerts(answer []task.Tensor) {
	n := 0
	for _, t := range answer {
		for _, alert := range t.Flags {
			if alert {
				n++
			}
		}
	}
	if n > 0 {
		m.alerts.Add(float64(n))
	}
}

// appendJSON appends the output tensor to b as JSON. If the tensor's values are sent separately as
// binary data, the JSON holds only their size.
func (o *output) appendJSON(b []byte, rows int) []byte {
	b = append(b, `{"name":`...)
	b = jsonvalue.AppendString(b, o.Name)
	b = append(b, `,"datatype":"`...)
	b = append(b, o.Datatype()...)
	b = append(b, `","shape":[`...)
	b = strconv.AppendInt(b, int64(rows), 10)
	if o.Width > 0 {
		b = append(b, ',')
		b = strconv.AppendInt(b, int64(o.Width), 10)
	}
	if o.packed {
		b = append(b, `],"parameters":{"binary_data_size":`...)
		b = strconv.AppendInt(b, int64(o.packedSize()), 10)
		return append(b, "}}"...)
	}
	b = append(b, `],"data":[`...)
	for i := range o.Len() {
		if i > 0 {
			b = append(b, ',')
		}
		switch {
		case o.Numbers != nil:
			b = strconv.AppendFloat(b, o.Numbers[i], 'g', -1, 64)
		case o.Flags != nil:
			b = strconv.AppendBool(b, o.Flags[i])
		default:
			b = jsonvalue.AppendString(b, o.Texts[i])
		}
	}
	return append(b, "]}"...)
}

// packedSize returns the number of bytes that pack appends.
func (o *output) packedSize() int {
	size := 8*len(o.Numbers) + len(o.Flags) + 4*len(o.Texts)
	for _, text := range o.Texts {
		size += len(text)
	}
	return size
}

// pack appends the values as binary data.
func (o *output) pack(b []byte) []byte {
	b = slices.Grow(b, o.packedSize())
	for _, v := range o.Numbers {
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
	}
	for _, v := range o.Flags {
		b = append(b, 0)
		if v {
			b[len(b)-1] = 1
		}
	}
	for _, v := range o.Texts {
		b = append(binary.LittleEndian.AppendUint32(b, uint32(len(v))), v...)
	}
	return b
}

// labels returns the class names in the order of the predicted probabilities. It returns nil if the
// label is not a category.
func (m *release) labels() []string {
	if label := m.model.Schema.LabelColumn(); label.Kind == schemas.Category {
		return label.Categories
	}
	return nil
}
