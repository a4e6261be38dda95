package csource

import (
	"fmt"

	"choir.example/internal/data/schemas"
	"choir.example/model"
)

// outputMembers returns the member declarations of the C output struct. The names match those in a
// node's predictions.
func outputMembers(m *model.Model) string {
	switch label := m.Schema.LabelColumn(); {
	case label.Kind == schemas.Category:
		return fmt.Sprintf("  int label; /* most likely class, counted from 0; -1 if the model "+
			"abstains */\n  double probabilities[%d]; /* %s */\n",
			len(label.Categories), categoryComment(label.Categories))
	case m.Network.HasWindow():
		return "  double value;\n  double window[2]; /* prediction interval */\n"
	case label.Kind == schemas.Numeric:
		return "  double value;\n"
	case m.Alert > 0:
		return fmt.Sprintf("  double probability;\n"+
			"  int alert; /* whether the probability is at least %v */\n", m.Alert)
	}
	return "  double probability;\n"
}

// emitOutputs emits the last part of the C function predict, which converts the model's outputs y
// to a prediction in the same way as package task.
func (p *program) emitOutputs(m *model.Model, y vector) {
	p.emit("if ($any_nan(%s, %d)) return $not_finite;", y.name, y.len)
	switch label := m.Schema.LabelColumn(); label.Kind {
	case schemas.Category:
		p.emit("answer->label = $softmax(answer->probabilities, %s, %d, %s);", y.name, y.len,
			p.double(m.Unsure))
		p.emit("if (answer->probabilities[0] != answer->probabilities[0]) return $not_finite;")
		fmt.Fprintf(&p.functions, "const char *$label(int label) {\n"+
			"  return $word(%s, %d, label);\n}\n\n", p.stringTable(label.Categories), y.len)
	case schemas.Numeric:
		p.emitRegressionOutput(m, y)
	default:
		p.emit("answer->probability = $sigmoid(%s[0]);", y.name)
		if m.Alert > 0 {
			p.emit("answer->alert = answer->probability >= %s;", p.double(m.Alert))
		}
	}
	p.emit("return $ok;")
}

// emitRegressionOutput emits code that converts the predicted value and its prediction interval to
// the label's unit.
func (p *program) emitRegressionOutput(m *model.Model, y vector) {
	label := schemas.TargetOf(m.Schema)
	shift, scale := m.Statistics.TargetScale()
	inUnit := func(output string) string {
		x := fmt.Sprintf("(double)%s * %s + %s", output, p.double(scale), p.double(shift))
		if label.LongTail {
			x = "$exp(" + x + ") - 1"
		}
		return fmt.Sprintf("$clamp(%s, %s, %s)", x, p.double(label.Min), p.double(label.Max))
	}
	p.emit("answer->value = %s;", inUnit(y.name+"[0]"))
	if m.Network.HasWindow() {
		p.emit("int low = %[1]s[1] <= %[1]s[2] ? 1 : 2;", y.name)
		p.emit("answer->window[0] = %s;", inUnit(y.name+"[low]"))
		p.emit("answer->window[1] = %s;", inUnit(y.name+"[3 - low]"))
	}
}
