package model

import (
	"testing"

	"choir.example/internal/data/schemas"
)

func TestFamilyDecidesWhetherAModelUsesALog(t *testing.T) {
	purchases := &schemas.Schema{Baskets: true}
	events := &schemas.Schema{Baskets: true, Columns: []schemas.Column{{Name: "visit", Session: true}}}
	for _, c := range []struct {
		recommend string
		schema    *schemas.Schema
		want      schemas.Problem
	}{
		{RecommendBaskets, purchases, schemas.Baskets},
		{RecommendBaskets, &schemas.Schema{}, schemas.Baskets},
		{RecommendEvents, events, schemas.Events},
		{RecommendCounts, purchases, schemas.Records},
		{RecommendCounts, nil, schemas.Records},
	} {
		m := &Model{Network: recommender(t, c.recommend), Schema: c.schema}
		if got := m.Problem(); got != c.want {
			t.Errorf("recommend: %s with %+v: problem %d, want %d", c.recommend, c.schema, got, c.want)
		}
	}
}
