#!/bin/bash
#SBATCH --job-name=choir-sweep
#SBATCH --array=0-7
#SBATCH --cpus-per-task=2
#SBATCH --mem=2G
#SBATCH --time=04:00:00
#SBATCH --requeue
#SBATCH --open-mode=append
#SBATCH --output=choir-sweep-%A_%a.log

# Runs a sweep as a Slurm job array. Each job runs a share of the cells. Edit the sweep below, then run:
#
#   sbatch deploy/slurm/sweep.sbatch
#   choir simulate report "$HOME/choir-rates"      # reports the cells that have finished so far
#
# Slurm requeues a job whose machine fails or that is preempted. A job fails if it runs out of time or memory, or if a cell
# diverges. Then submit the array again, with any number of tasks (--array=0-15) but without gaps: choir rejects
# --array=0,1,3. Finished cells are skipped, and interrupted ones resume from their checkpoints to the same models.
# The HTML report shows only the last share that finished, until choir simulate report merges all shares.
# choir must be in the PATH, and all machines of the cluster must see the directory.

set -euo pipefail
out=${CHOIR_OUT:-$HOME/choir-rates}
export GOMAXPROCS=${SLURM_CPUS_PER_TASK:-2}

# exec lets choir receive Slurm's signals
exec choir simulate sweep quick \
  --grid local.learning_rate=0.03,0.1,0.3 \
  --grid strategy.server_rate=0.3,1 \
  --seeds 0-9 \
  --out "$out"
