package federation

import (
	"testing"

	"choir.example/internal/testutil/tier"
	"choir.example/simulate/internal/fixture"
)

// A fleet may need more tokens than a coordinator creates in one call.
func TestTokensForALargeFleet(t *testing.T) {
	tier.Long.Require(t)
	t.Parallel()
	schema, parts := fixture.Parts(t, 1, 0)
	f := start(t, FederationConfig{Coordinators: 1, Schema: schema, Parts: parts})
	tokens, err := f.tokens(2001)
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, token := range tokens {
		seen[token] = true
	}
	if len(tokens) != 2001 || len(seen) != 2001 {
		t.Errorf("%d tokens, %d of them different", len(tokens), len(seen))
	}
}
