// Package dp implements the mathematics of differential privacy: noise generation, sampling and
// privacy accounting. Nodes, coordinators and auditors use it to track privacy budgets.
//
// A [Source] draws Poisson samples and exact discrete Gaussian noise. A [Price] is the privacy cost
// of releasing a noised result. It is stored as integers, so that every replica of a ledger reaches
// the same decision:
//
//	spent = spent.Add(dp.Gaussian(1.5, .04).Times(20))
//	allowed := spent.Within(dp.Budget(3, 1e-5))
//
// This check is valid for computations that were planned in advance. An [Account] enforces a limit
// over computations that are chosen adaptively, based on earlier results, and tracks the rows of
// each day separately.
//
// [RDP] and [PLD] compute epsilon for display, and [AuditBound] converts the success rate of an
// attack into a lower bound on epsilon. The package does not clip gradients or store any state.
//
// Two data sets are neighbours if one has a unit (a row or a user) that the other lacks. A noise
// multiplier is the standard deviation of the noise divided by the L2 sensitivity.
//
// The accountants analyse the continuous Gaussian. Without sampling, its Rényi divergence also
// bounds that of the discrete Gaussian (Canonne, Kamath and Steinke 2020, "The Discrete Gaussian
// for Differential Privacy"). With sampling, and for PLD, the integer grid must be fine relative to
// the noise. A discrete Gaussian of variance s² is a randomised rounding of a continuous Gaussian
// of variance s²-4, up to a relative error below 1e-33 in each probability (Peikert 2010, "An
// Efficient and Parallel Gaussian Sampler for Lattices"). At s = 2^21, this changes the noise
// multiplier by less than one part in 1e12.
package dp
