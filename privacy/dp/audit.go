package dp

import "math"

// AuditBound returns an empirical lower bound on epsilon that holds with the given confidence, such
// as 0.95. In the audit, each of several test examples (canaries) was included in training with
// probability 1/2. An attack then guessed, for some canaries, whether they were included. The first
// three arguments are the numbers of canaries, guesses and correct guesses. The number of guesses
// must be chosen without knowing which canaries were included. AuditBound returns 0 if the result
// proves nothing or the arguments are invalid.
//
// See Steinke, Nasr and Jagielski 2023, "Privacy Auditing with One (1) Training Run", §5.
func AuditBound(canaries, guesses, right int, delta, confidence float64) float64 {
	if right < 1 || right > guesses || guesses > canaries || canaries > math.MaxInt32 ||
		!(delta >= 0 && delta < 1 && confidence > 0 && confidence < 1) {
		return 0
	}
	refuted, possible := 0.0, 64.0
	for range 40 {
		epsilon := (refuted + possible) / 2
		if pValue(float64(canaries), float64(guesses), float64(right), epsilon, delta) < 1-confidence {
			refuted = epsilon
		} else {
			possible = epsilon
		}
	}
	return refuted
}

// pValue bounds the probability of at least the given number of correct guesses under (epsilon,
// delta)-differential privacy:
//
//	P[B >= right] + 2 canaries delta max_i P[right > B >= right-i] / i
//
// where B is binomial with success probability 1/(1+exp(-epsilon)).
func pValue(canaries, guesses, right, epsilon, delta float64) float64 {
	logRight := -math.Log1p(math.Exp(-epsilon))
	// Sum only over the numbers of correct guesses that are within `reach` of the binomial mean. By
	// Hoeffding's inequality, all other numbers together have a probability below 1e-21.
	mean, reach := guesses*math.Exp(logRight), 5*math.Sqrt(guesses)
	var tail, below, steepest float64
	for k := min(guesses, math.Ceil(mean+reach)); k >= max(0, mean-reach); k-- {
		p := math.Exp(logFactorial(guesses) - logFactorial(k) - logFactorial(guesses-k) +
			guesses*logRight - (guesses-k)*epsilon)
		if k >= right {
			tail += p
		} else {
			below += p
			steepest = max(steepest, below/(right-k))
		}
	}
	return tail + 2*canaries*delta*steepest
}

func logFactorial(n float64) float64 {
	l, _ := math.Lgamma(n + 1)
	return l
}
