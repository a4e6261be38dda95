package original

import (
	"fmt"
	"math"
	"slices"
	"strconv"

	"choir.example/model"
	"choir.example/model/data"
)

// Doubts names the columns that a foreign model may have known by other numbers than it gets. Only
// the original's answers can tell.
func Doubts(m *model.Model, rows []data.Row) (all []string) {
	for _, in := range inputsOf(m.Schema) {
		lacks := func(row data.Row) bool { return math.IsNaN(row[in.at]) }
		switch how := in.misread(); {
		case how != "":
			all = append(all, "column "+in.Name+": "+how)
		case in.Kind == data.Category && m.Schema.Inputs() == data.InputsRaw &&
			slices.ContainsFunc(rows, lacks):
			all = append(all, "column "+in.Name+": where it is missing, the model gets the most "+
				"frequent category; if it has learnt from the gaps, give them a category of their own")
		}
	}
	return all
}

// misread says how a column's numbers become other ones, with the cure; empty if they do not.
func (in input) misread() string {
	if in.Hashed {
		return "the graph gets choir's hash of each id; if the model has learnt from the ids " +
			"themselves, take hashed out of the schema"
	}
	moved := -1
	for place, name := range in.Categories {
		number, err := strconv.ParseFloat(name, 64)
		if err != nil {
			return ""
		}
		if number != float64(place) {
			moved = place
		}
	}
	if moved < 0 {
		return ""
	}
	return fmt.Sprintf("unless its OneHotEncoder lists these numbers, the graph gets the place of "+
		"each category, such as %d for %.40s; if the model has learnt from the numbers, give the "+
		"column kind numeric, or kind id for an embedding", moved, in.Categories[moved])
}
