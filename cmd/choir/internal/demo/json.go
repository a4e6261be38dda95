package demo

import (
	"bytes"
	"encoding/json"
)

// orderedObject is a JSON object that keeps the order of its keys.
type orderedObject []objectField

type objectField struct {
	key   string
	value any
}

// MarshalJSON implements json.Marshaler.
func (o orderedObject) MarshalJSON() ([]byte, error) {
	b := bytes.NewBufferString("{")
	for i, m := range o {
		key, err := json.Marshal(m.key)
		if err != nil {
			return nil, err
		}
		value, err := json.Marshal(m.value)
		if err != nil {
			return nil, err
		}
		if i > 0 {
			b.WriteByte(',')
		}
		b.Write(key)
		b.WriteByte(':')
		b.Write(value)
	}
	b.WriteByte('}')
	return b.Bytes(), nil
}

// MarshalJSON returns the JSON encoding that scripts depend on. Metrics appear under their own
// keys, such as auc and accuracy, depending on the demo.
func (r *DemoResult) MarshalJSON() ([]byte, error) {
	metrics, variants := orderedObject{}, []orderedObject{}
	for _, t := range r.Trained {
		metrics = append(metrics, objectField{t.Key, metricsObject(t.Held)})
	}
	for _, v := range r.Variants {
		variants = append(variants, orderedObject{{"name", v.Name}, {"bytes", v.Bytes},
			{v.Figure.Key, v.Figure.Value}, {"p50_us", v.P50}, {"p99_us", v.P99}})
	}
	prediction := orderedObject{{"model_version", r.Prediction.ModelVersion}}
	for _, o := range r.Outputs {
		prediction = append(prediction, objectField{o.Name, o.Value})
	}
	all := orderedObject{
		{"seed", r.Seed}, {"coordinators", r.Coordinators}, {"nodes", r.Nodes},
		{"rounds_committed", r.Rounds}, {"seconds", r.Seconds}, {"model", r.Model},
		{"metrics", metrics}, {"variants", variants}, {"uplink_bytes_per_node_round", r.Uplink},
		{"failover", r.Failover}, {"prediction", prediction}, {"audit", r.Audit},
		{"report", r.Report},
	}
	if r.Privacy != nil {
		all = append(all, objectField{"privacy", r.Privacy})
	}
	if r.Masks != nil {
		all = append(all, objectField{"masks", r.Masks})
	}
	return json.Marshal(all)
}

func metricsObject(all []Figure) (o orderedObject) {
	for _, f := range all {
		o = append(o, objectField{f.Key, f.Value})
	}
	return o
}
