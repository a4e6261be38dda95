package example.choir.shop;

import android.app.job.JobInfo;
import android.app.job.JobParameters;
import android.app.job.JobScheduler;
import android.app.job.JobService;
import android.content.ComponentName;
import android.content.Context;
import android.util.Log;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import mobile.Mobile;

/** Trains in the background, or leaves the federation if the user has withdrawn their consent. */
public final class TrainingService extends JobService {
  // Training and leaving share the id, so each replaces the other.
  static final int JOB_ID = 1;

  private AtomicBoolean latestStopped = new AtomicBoolean();

  static void scheduleTraining(Context context) {
    JobScheduler scheduler = context.getSystemService(JobScheduler.class);
    JobInfo pending = scheduler.getPendingJob(JOB_ID);
    // Scheduling the job again would stop it if it is running.
    if (pending == null || !pending.isPeriodic()) {
      scheduler.schedule(
          job(context)
              .setRequiresCharging(true)
              .setRequiredNetworkType(JobInfo.NETWORK_TYPE_UNMETERED)
              .setPeriodic(TimeUnit.HOURS.toMillis(1))
              .build());
    }
  }

  static void scheduleLeaving(Context context) {
    JobInfo leave = job(context).setRequiredNetworkType(JobInfo.NETWORK_TYPE_ANY).build();
    context.getSystemService(JobScheduler.class).schedule(leave);
  }

  private static JobInfo.Builder job(Context context) {
    return new JobInfo.Builder(JOB_ID, new ComponentName(context, TrainingService.class))
        .setPersisted(true);
  }

  @Override
  public boolean onStartJob(JobParameters parameters) {
    ShopApp app = (ShopApp) getApplication();
    AtomicBoolean stopped = new AtomicBoolean();
    latestStopped = stopped;
    app.networkThread.execute(() -> {
      boolean retry = false;
      try {
        if (app.hasConsent()) {
          app.recommender().train(app.server(), () -> app.hasConsent() && !stopped.get());
        } else {
          app.recommenderOrReset(StorageKey::isLost).leave();
        }
      } catch (Exception e) {
        Log.w(ShopApp.TAG, "background job", e);
        retry = !Recommender.hasCode(e, Mobile.CodeRevoked) && !StorageKey.isLost(e);
      }
      if (!stopped.get()) {
        jobFinished(parameters, retry);
      }
    });
    return true;
  }

  /** Android calls this when the phone is unplugged, or leaves the unmetered network. */
  @Override
  public boolean onStopJob(JobParameters parameters) {
    latestStopped.set(true);
    ((ShopApp) getApplication()).pauseTraining();
    return true;
  }
}
