package inference

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strconv"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/testutil/tier"
)

// BenchmarkRows predicts 4,096 rows of the purchase model in one request, as JSON and as binary
// tensors. It reports rows per second.
func BenchmarkRows(b *testing.B) {
	m, _ := purchaseModel(b)
	_, rows, _, err := samples.Shoppers()
	if err != nil {
		b.Fatal(err)
	}
	s := bareServer(b)
	s.Swap(m, 1, [32]byte{})
	h := s.handler()
	text, packed, size := requestOf(b, m.Schema, rows[:maxRows])
	for _, c := range []struct {
		name string
		body []byte
		size int
	}{{"json", text, 0}, {"binary", packed, size}} {
		b.Run(c.name, func(b *testing.B) {
			before := processorTime(b)
			for b.Loop() {
				r, _ := http.NewRequest("POST", "http://localhost/v2/models/purchase/infer",
					bytes.NewReader(c.body))
				if c.size > 0 {
					r.Header.Set(binaryHeader, strconv.Itoa(c.size))
				}
				w := discard{http.Header{}, 200}
				h.ServeHTTP(&w, r)
				if w.code != 200 {
					b.Fatal(w.code)
				}
			}
			b.ReportMetric(float64(maxRows*b.N)/b.Elapsed().Seconds(), "rows/s")
			b.ReportMetric(float64((processorTime(b)-before).Nanoseconds())/float64(maxRows*b.N),
				"cpu-ns/row")
		})
	}
}

// requestOf returns two requests for the same rows: one in JSON, and one with binary tensors that
// follow size bytes of JSON.
func requestOf(
	t testing.TB, s *schemas.Schema, rows []schemas.Row,
) (text, packed []byte, size int) {
	t.Helper()
	var plain, named []Tensor
	var tensors []byte
	for i, c := range s.Columns {
		if c.Name == s.Label {
			continue
		}
		in := Tensor{Name: c.Name, Datatype: datatypes[c.Kind], Shape: []int{len(rows)}}
		before := len(tensors)
		for _, row := range rows {
			switch x := row[i]; c.Kind {
			case schemas.Category:
				name := c.Categories[int(x)]
				in.Data, tensors = append(in.Data, name),
					append(binary.LittleEndian.AppendUint32(tensors, uint32(len(name))), name...)
			case schemas.Boolean:
				in.Data, tensors = append(in.Data, x == 1), append(tensors, byte(x))
			default:
				in.Data, tensors = append(in.Data, x),
					binary.LittleEndian.AppendUint64(tensors, math.Float64bits(x))
			}
		}
		plain = append(plain, in)
		in.Data, in.Parameters = nil, map[string]any{"binary_data_size": len(tensors) - before}
		named = append(named, in)
	}
	text, err := json.Marshal(map[string]any{"inputs": plain})
	if err != nil {
		t.Fatal(err)
	}
	head, err := json.Marshal(map[string]any{"inputs": named,
		"parameters": map[string]any{"binary_data_output": true}})
	if err != nil {
		t.Fatal(err)
	}
	return text, append(head, tensors...), len(head)
}

// Requests with binary tensors get the same predictions as JSON requests.
func TestBinaryTensorsMatchJSON(t *testing.T) {
	tier.Long.Require(t)
	m, _ := purchaseModel(t)
	_, rows, _, err := samples.Shoppers()
	if err != nil {
		t.Fatal(err)
	}
	s := bareServer(t)
	s.Swap(m, 1, [32]byte{})
	text, packed, size := requestOf(t, m.Schema, rows[:maxRows])
	path := "/v2/models/purchase/infer"
	want := numbers(t, ask(s.handler(), "POST", path, string(text), nil))
	got := numbers(t, ask(s.handler(), "POST", path, string(packed),
		func(r *http.Request) { r.Header.Set(binaryHeader, strconv.Itoa(size)) }))
	if len(got) != maxRows || fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("%d numbers as binary data, %d as JSON, or others", len(got), len(want))
	}
}
