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

// output is a tensor of a reply.
type output struct {
	task.Tensor
	packed bool // send it as binary data
}

// shape is the output's shape for n rows; -1 stands for any number.
func shape(t *task.Tensor, n int) []int {
	if t.Width == 0 {
		return []int{n}
	}
	return []int{n, t.Width}
}

// outputChoice is an output that a reply should have.
type outputChoice struct {
	name   string
	packed bool
}

// selectOutputs returns the outputs that a request wants. It refuses unknown ones.
func (r *inferRequest) selectOutputs(known []task.Tensor) (all []outputChoice, err error) {
	packed, _ := parameter(r.Parameters, "binary_data_output").(bool)
	if len(r.Outputs) == 0 {
		for _, t := range known {
			all = append(all, outputChoice{t.Name, packed})
		}
		return all, nil
	}
	for _, o := range r.Outputs {
		if !slices.ContainsFunc(known, func(t task.Tensor) bool { return t.Name == o.Name }) &&
			o.Name != predictor.Reasons {
			return nil, fmt.Errorf("output %.100q: the model has %s", o.Name, listOutputNames(known))
		}
		if slices.ContainsFunc(all, func(c outputChoice) bool { return c.name == o.Name }) {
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
	return all, nil
}

// listOutputNames lists the outputs that a request may name.
func listOutputNames(known []task.Tensor) string {
	var names []string
	for _, t := range known {
		names = append(names, t.Name)
	}
	return strings.Join(names, ", ") + " and " + predictor.Reasons
}

// outputs answers a question with the chosen outputs. Only requests that name reasons get them.
func (m *release) outputs(
	q predictor.Request, chosen []outputChoice, warnings *predictor.Warnings, space *scratch,
) ([]output, error) {
	q.Reasons = slices.ContainsFunc(chosen,
		func(c outputChoice) bool { return c.name == predictor.Reasons })
	answer, err := m.predictor.Predict(q, warnings, &space.logits)
	if errors.Is(err, predictor.ErrRequest) {
		return nil, newRequestError(failedOutputs, err)
	} else if err != nil {
		return nil, err
	}
	answer = m.replies.add(answer)
	m.countAlerts(answer)
	out := make([]output, 0, len(chosen))
	for _, c := range chosen {
		i := slices.IndexFunc(answer, func(t task.Tensor) bool { return t.Name == c.name })
		out = append(out, output{answer[i], c.packed})
	}
	return out, nil
}

// countAlerts counts the rows whose answer is an alert.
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

// appendJSON appends the output as JSON, with its data unless they are binary.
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

// packedSize is the number of bytes that pack appends.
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

// labels returns the values of the label that several probabilities belong to, in their order.
func (m *release) labels() []string {
	if label := m.model.Schema.LabelColumn(); label.Kind == schemas.Category {
		return label.Categories
	}
	return nil
}
