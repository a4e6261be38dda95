package state

import (
	"testing"

	"choir.example/internal/protocol"
)

func TestSchemaKeysOfVersion7(t *testing.T) {
	for schema, want := range map[string]uint32{
		`{"baskets":true,"columns":[{"cancelled":true}]}`:              protocol.Oldest,
		`{"history":{"totals":true},"columns":[{"name":"cancelled"}]}`: protocol.Oldest,
		`{"history":{"totals":true},"columns":[{"cancelled":true}]}`:   protocol.V7,
		`{"columns":[{"count":true}]}`:                                 protocol.V7,
		`{"columns":[{"bits":12}]}`:                                    protocol.V7,
	} {
		if got := SchemaNeeds([]byte(schema)); got != want {
			t.Errorf("%s needs version %d, want %d", schema, got, want)
		}
	}
}
