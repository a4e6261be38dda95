package nodetest

import (
	"testing"

	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/blob"
	"choir.example/model"
)

// Model returns a small test model for the schema that Schema returns. Its parameters are
// initialised from the seed.
func Model(t testing.TB, name string, seed uint64) *model.Model {
	t.Helper()
	return ModelOf(t, Schema(t), name, seed)
}

// ModelOf is like Model, but uses the given schema. That schema must have the same column layout as
// the result of Schema.
func ModelOf(t testing.TB, schema *schemas.Schema, name string, seed uint64) *model.Model {
	t.Helper()
	rows := []schemas.Row{{20, 100, 0, 1, 1}, {40, 5000, 1, 0, 0}, {60, 900, 2, 1, 1},
		{33, 70, 0, 0, 0}}
	stats, err := schemas.NewStatistics(schema, schemas.Collect(schema, rows))
	if err != nil {
		t.Fatal(err)
	}
	network, err := model.MLP(schema.Features(), 4).Compile()
	if err != nil {
		t.Fatal(err)
	}
	return &model.Model{Name: name, Variant: "float32", Network: network, Schema: schema,
		Statistics: stats, Params: network.Initial(seed)}
}

// Encode returns the model's file and its blob id.
func Encode(t testing.TB, m *model.Model) (body []byte, id [32]byte) {
	t.Helper()
	body, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return body, blob.ID(body)
}

// Request is a prediction request for two rows of the toy schema.
const Request = `{"id":"mine","inputs":[
	{"name":"age","datatype":"INT32","shape":[2],"data":[30,null]},
	{"name":"income","datatype":"FP64","shape":[2,1],"data":[100.5,20]},
	{"name":"colour","datatype":"BYTES","shape":[2],"data":["red","blue"]},
	{"name":"member","datatype":"BOOL","shape":[2],"data":[true,false]}]}`

// OverflowingModel returns a model whose parameters are finite but whose predictions overflow.
func OverflowingModel(t testing.TB) *model.Model {
	m := Model(t, "toy", 1)
	for i := range m.Params {
		m.Params[i] = 3e38
	}
	return m
}
