package inference

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/predict/predictor"
	"choir.example/node/internal/nodetest"
	"choir.example/node/internal/storetest"
	"choir.example/node/store"
	"choir.example/proto/inference"
)

func importText(t *testing.T, s *Server, schema *schemas.Schema, text string) {
	t.Helper()
	if err := s.deps.Store.SetSchema(schema); err != nil {
		t.Fatal(err)
	}
	_, err := s.deps.Store.Import(t.Context(), strings.NewReader(text), store.Source{Name: "f.csv"})
	if err != nil {
		t.Fatal(err)
	}
}

func wantItems(t *testing.T, s *Server, request, items string) {
	t.Helper()
	w := ask(s.handler(), "POST", inferPath, request, nil)
	if !strings.Contains(w.Body.String(), `"data":[`+items) {
		t.Errorf("%s: %s, want %s", request, w.Body, items)
	}
}

func TestStoreOfAnotherVersionOfTheSchema(t *testing.T) {
	for _, c := range []struct{ name, items, file string }{
		{"reordered", "e c d a b", "customer,order,item\n7,1,b\n"},
		{"newer", "new a b c d e", "customer,order,item\n7,1,b\n7,2,new\n"},
		{"older", "b c d", "customer,order,item\n7,1,b\n"},
		{"wider", "b c d", "gift,customer,order,item\n1,7,1,b\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, items := shopServer(t), strings.Fields(c.items)
			own := (&samples.Purchases{Items: items}).Schema(1)
			own.LabelColumn().Categories = items
			if c.name == "wider" {
				own.Columns = slices.Insert(own.Columns, 0, schemas.Column{Name: "gift", Kind: schemas.Boolean})
			}
			importText(t, s, own, c.file)
			wantItems(t, s, askCustomer+"}", `"c"`)
			if err := buy(s, "c"); err != nil {
				t.Fatal(err)
			}
			wantItems(t, s, askCustomer+"}", `"d"`)
			m := s.models()["toy"].model
			if !own.Covers(m.Schema) {
				return // the node's table cannot be used to train this model
			}
			rows, err := storetest.Rows(s.deps.Store, m.Schema)
			if err != nil {
				t.Fatal(err)
			}
			if x, y := m.Statistics.Matrix(rows[len(rows)-1:]); x[0] != 2 || y[0] != 3 {
				t.Errorf("training sees %v after %v, want c after b", y, x)
			}
		})
	}
}

func TestLargeIDsKeepTheirDigits(t *testing.T) {
	const id int64 = 1234567890123456789
	s := shopServer(t)
	m := s.models()["toy"].model
	m.Schema.Columns[0].Hashed, m.Schema.Columns[0].Max = true, 1e15
	importText(t, s, m.Schema, fmt.Sprintf("customer,order,item\n%d,1,b\n%d,1,d\n", id, id+11))
	input := fmt.Sprintf(`{"inputs":[{"name":"customer","datatype":"INT64","shape":[1],"data":[%d]}]`,
		id)
	wantItems(t, s, input+"}", `"c"`)
	wantItems(t, s, input+`,"parameters":{"k":2}}`, `"c"`)
	_, err := s.TakeFeedback(strings.NewReader(
		input + `,"model":"toy","outcome":"c","prediction_id":"` + strings.Repeat("0", 32) + `"}`))
	if err != nil {
		t.Fatal(err)
	}
	wantItems(t, s, input+"}", `"d"`)

	read := func(datatype string, v schemas.Values) ([]schemas.Row, error) {
		in := inputs{packed: []schemas.Values{v},
			tensors: []Tensor{{Name: "customer", Datatype: datatype, Shape: []int{1}}}}
		return s.models()["toy"].rows(in, &predictor.Warnings{}, new(scratch))
	}
	want, _ := read("BYTES", schemas.Values{Texts: []string{fmt.Sprint(id)}})
	for _, datatype := range []string{"INT64", "UINT64"} {
		raw, _ := unpack(datatype, binary.LittleEndian.AppendUint64(nil, uint64(id)), new(scratch))
		typed, _ := typedContents(datatype, &inference.InferTensorContents{
			Int64Contents: []int64{id}, Uint64Contents: []uint64{uint64(id)}})
		for _, v := range []schemas.Values{raw, typed} {
			if got, err := read(datatype, v); err != nil || got[0][0] != want[0][0] {
				t.Errorf("%s: %v, %v, want %v", datatype, got, err, want)
			}
		}
	}
	for datatype, bits := range map[string]int{"FP64": 53, "FP32": 24, "FP16": 11} {
		_, err := read(datatype, schemas.Values{Numbers: []float64{math.Ldexp(1, bits)}})
		nodetest.WantError(t, err, "may have lost digits")
	}
}
