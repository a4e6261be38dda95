package infer

import (
	"fmt"

	"choir.example/internal/data/dialects"
	"choir.example/internal/data/schemas"
)

// A label becomes a text only with --kind, because the table then stores what people wrote.

// textLabelHint says how to draft the named label as a text.
func textLabelHint(label string) string {
	return fmt.Sprintf("to generate such texts, pass %s and see %s",
		dialects.FlagText("kind", label+"=text"), schemas.LanguageGuide)
}

// keptText returns the definition of a column that stores its texts for a trainer.
func keptText(name string) schemas.Column {
	return schemas.Column{Name: name, Kind: schemas.Text, Keep: true}
}

// chooseTextInputs is chooseFeatures for a text label. The inputs are the other texts, and the
// columns that --keep names. No statistic can tell which columns help to write a text.
func (d *drafter) chooseTextInputs(label *profile, out *Draft) error {
	for _, p := range d.columns {
		if p.kept && p != label {
			if err := p.keep(d.rows); err != nil {
				return err
			}
		}
		switch {
		case p == label, p.ignored != "":
		case p.column.Kind == schemas.Text, p.kind == "" && p.hasPhrases():
			p.column = keptText(p.name)
		case !p.kept && p.kind == "" && p.column.Kind != schemas.Time:
			p.ignored = "a language model reads only texts"
		}
		if p.ignored == "" {
			out.take(p)
		} else {
			out.ignore(Ignored{p.name, p.ignored, nil})
		}
	}
	return nil
}
