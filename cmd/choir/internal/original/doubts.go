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
func Doubts(m *model.Model, rows []data.Row, codes []string) (all []string) {
	for _, in := range inputsOf(m.Schema, codes) {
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

// Codes names the columns whose categories are numbers other than their places.
func Codes(s *data.Schema) (columns []string) {
	for _, in := range inputsOf(s, nil) {
		if in.Kind == data.Category && in.misread() != "" {
			columns = append(columns, in.Name)
		}
	}
	return columns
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
	if moved < 0 || in.coded {
		return ""
	}
	return fmt.Sprintf("unless the file lists these numbers, the model gets the place of each "+
		"category, such as %d for %.40s; if it has learnt from the numbers, name the column in "+
		"--codes, or for a network give it kind numeric or id", moved, in.Categories[moved])
}
