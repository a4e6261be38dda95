package csource

import (
	"fmt"
	"math"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// features emits the first part of the C function predict(), which reads the input struct and
// computes the features. The emitted code mirrors Schema.ReadInputs and Statistics.RowFeatures.
//
// It also emits the C function clear(), which marks all inputs as missing.
func (p *program) features(m *model.Model, fields []field) vector {
	p.functions.WriteString("void $clear($input *in) {\n")
	p.emit("$notes notes;\nnotes.missing = notes.replaced = notes.refused = 0;")
	x, at := p.zeros(m.Schema.Features()), 0
	x.zero = make([]bool, x.len)
	for _, f := range fields {
		_, missing, _ := f.representation()
		fmt.Fprintf(&p.functions, "  in->%s = %s;\n", f.member, missing)
		to, width := fmt.Sprintf("%s + %d", x.name, at), schemas.WidthOf(m.Schema, f.Column)
		switch f.Kind {
		case schemas.Numeric:
			p.number(m.Statistics, f, to, x.zero[at:][:width])
		case schemas.ID:
			p.emit("$index(%s, %s, 0);", to, p.id(f))
		default:
			p.oneHot(m.Statistics, f, to)
		}
		at += width
	}
	p.functions.WriteString("}\n\n")
	refused := "notes.refused"
	if m.Unseen == model.UnseenRefuse {
		refused += " || notes.replaced"
	}
	p.emit("answer->warnings = notes.replaced;\nif (notes.missing) return $missing;")
	p.emit("if (%s) return $unknown;", refused)
	return x
}

// read returns C code that calls the named routine to read this field from the input struct. `more`
// is C text to append to the call's arguments.
func (f field) read(routine, more string) string {
	required := 0
	if f.Required {
		required = 1
	}
	return fmt.Sprintf("$%s(&notes, %d, in->%s%s)", routine, required, f.member, more)
}

// number emits the C code that computes a numeric column's features. In `zero`, it marks the
// features that are always 0.
func (p *program) number(t *schemas.Statistics, f field, to string, zero []bool) {
	value := f.read("number", ", "+p.doubles(f.Min, f.Max))
	pieces := schemas.PiecesOf(t, f.index)
	if pieces != nil && pieces.Origin != 0 {
		value += " - " + p.double(pieces.Origin)
	}
	inputs := t.Schema().Inputs()
	if t.Schema().Bins() != nil && pieces == nil { // the level or scale of a series
		inputs = schemas.InputsStandard
	}
	switch inputs {
	case schemas.InputsStandard:
		if f.LongTail {
			value = "$log1p(" + value + ")"
		}
		p.emit("$standard(%s, %s, %s);", to, value, p.doubles(t.Standardisation(f.index)))
	case schemas.InputsBins, schemas.InputsTailBins:
		starts := schemas.BinStarts(t, f.index)
		p.emit("$bin(%s, %s, %s, %d);", to, value, p.floats(starts), len(starts))
	case schemas.InputsPiecewise:
		ramps, flag := len(pieces.Slopes), len(zero)-1
		for i := ramps; i < len(zero); i++ {
			zero[i] = i < flag || pieces.Missing == 0
		}
		if zero[flag] {
			flag = -1
		}
		p.emit("$ramps(%s, %s, %s, %d, %d);", to, value,
			p.floats(slices.Concat(pieces.Edges, pieces.Centres, pieces.Slopes)), ramps, flag)
	default:
		p.emit("$raw(%s, %s, %s);", to, value, p.missingInput(t, f))
	}
}

// missingInput returns the C expression that replaces a missing value in a model with raw inputs.
func (p *program) missingInput(t *schemas.Statistics, f field) string {
	if v := schemas.MissingOf(t, f.index); !math.IsNaN(float64(v)) {
		return p.float(v)
	}
	return "(float)$nan()"
}

// oneHot emits the code for the features of a boolean or category column.
func (p *program) oneHot(t *schemas.Statistics, f field, to string) {
	index := f.read("boolean", "")
	if f.Kind == schemas.Category {
		index = p.categoryIndex(f)
	}
	switch s := t.Schema(); {
	case schemas.IsRaw(s):
		p.emit("$index(%s, %s, %s);", to, index, p.missingInput(t, f))
	case s.Bins() != nil:
		p.emit("$index(%s, %s + 1, 0);", to, index)
	case s.Inputs() == schemas.InputsStandard && f.Kind == schemas.Boolean:
		p.emit("$index(%s, %s, 0);", to, index)
	default:
		p.emit("$one_hot(%s, %s);", to, index)
	}
}

// categoryIndex returns a C expression for the index of the field's string among its categories.
// The expression is -1 if the string is not found.
func (p *program) categoryIndex(f field) string {
	warns := 1
	if f.Open {
		warns = 0
	}
	return f.read("listed",
		fmt.Sprintf(", %s, %d, %d", p.stringTable(f.Categories), len(f.Categories), warns))
}

// id returns a C expression for the index of an id. The expression is 0 if the id is missing.
func (p *program) id(f field) string {
	bounds := fmt.Sprintf(", %d, %d", int(f.Min), int(f.Max))
	switch {
	case f.foldsIDs:
		return f.read("folded", bounds)
	case f.Hashed:
		return f.read("hashed", bounds)
	case f.isText():
		return p.categoryIndex(f) + " + 1"
	}
	return f.read("id", bounds)
}
