package state

import (
	"fmt"
	"testing"

	"choir.example/internal/protocol"
)

func TestOnlyRecommendersOfWrittenHistoriesNeedProtocol4(t *testing.T) {
	for _, c := range []struct {
		label, other string
		want         uint32
	}{
		{"id", `{"kind":"numeric"}`, protocol.V4},
		{"id", `{"kind":"sequence","of":"y"}`, protocol.V2},
		{"boolean", `{"kind":"numeric"}`, protocol.V2},
	} {
		schema := fmt.Appendf(nil,
			`{"label":"y","columns":[{"name":"y","kind":%q},{"kind":"sequence"},%s]}`, c.label, c.other)
		if got := SchemaNeeds(schema); got != c.want {
			t.Errorf("%s needs protocol %d, want %d", schema, got, c.want)
		}
	}
}
