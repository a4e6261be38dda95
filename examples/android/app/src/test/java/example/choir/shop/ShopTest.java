package example.choir.shop;

import static android.content.DialogInterface.BUTTON_NEGATIVE;
import static android.content.DialogInterface.BUTTON_POSITIVE;
import static org.junit.Assert.assertEquals;
import static org.junit.Assert.assertFalse;
import static org.junit.Assert.assertNotEquals;
import static org.junit.Assert.assertNull;
import static org.junit.Assert.assertThrows;
import static org.junit.Assert.assertTrue;
import static org.robolectric.Shadows.shadowOf;

import android.app.job.JobInfo;
import android.app.job.JobScheduler;
import android.content.pm.ApplicationInfo;
import android.graphics.Insets;
import android.net.NetworkCapabilities;
import android.view.View;
import android.view.WindowInsets;
import android.widget.ListView;
import android.widget.TextView;
import java.io.File;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.TimeZone;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import javax.crypto.AEADBadTagException;
import javax.crypto.KeyGenerator;
import mobile.Mobile;
import org.json.JSONObject;
import org.junit.After;
import org.junit.Before;
import org.junit.Rule;
import org.junit.Test;
import org.junit.rules.TemporaryFolder;
import org.junit.runner.RunWith;
import org.robolectric.Robolectric;
import org.robolectric.RobolectricTestRunner;
import org.robolectric.RuntimeEnvironment;
import org.robolectric.annotation.Config;
import org.robolectric.shadows.ShadowAlertDialog;
import org.robolectric.shadows.ShadowLooper;
import org.robolectric.shadows.ShadowToast;

/** Uses the app through its screen and its job, with the real binding. Purchases are synthetic. */
@RunWith(RobolectricTestRunner.class)
@Config(sdk = 35, application = TestApp.class)
public final class ShopTest {
  private static final String FEATURED = "Featured: apples, bread, butter";

  @Rule public final TemporaryFolder folder = new TemporaryFolder();

  private final List<Recommender> otherPhones = new ArrayList<>();
  private TestApp app;
  private Backend backend;
  private ShopActivity screen;

  /** Starts the app for the first time, which leaves the request for consent open. */
  @Before
  public void install() throws Exception {
    TimeZone.setDefault(TimeZone.getTimeZone("Asia/Shanghai"));
    app = (TestApp) RuntimeEnvironment.getApplication();
    backend = new Backend(folder.newFolder());
    openScreen();
  }

  /** Stops the processes and nodes. */
  @After
  public void stop() throws Exception {
    backend.stop();
    for (Recommender phone : otherPhones) {
      phone.close();
    }
    try {
      app.recommender().close();
    } catch (Exception e) {
      assertEquals(Mobile.CodeClosed, Mobile.errorCode(e));
    }
  }

  @Test
  public void recordsAndErasesPurchasesBeforeEnrolment() throws Exception {
    answer(BUTTON_NEGATIVE);
    buy("tea", "soy sauce");
    buy("tea", "soy sauce");
    buy();
    assertEquals(4, rows(app.recommender()));
    assertEquals(FEATURED, shown());

    click(R.id.erase);
    answer(BUTTON_NEGATIVE);
    assertEquals(4, rows(app.recommender()));
    click(R.id.erase);
    answer(BUTTON_POSITIVE);
    assertEquals(0, rows(app.recommender()));
    buy("jam");
    assertEquals(1, rows(app.recommender()));
  }

  @Test
  public void rowsNeedTheKeyAndStayOutOfBackups() throws Exception {
    buy("tea");
    app.recommender().close();
    Recommender restarted = app.open();
    assertEquals(1, rows(restarted));
    restarted.close();

    assertEquals(0, app.getApplicationInfo().flags & ApplicationInfo.FLAG_ALLOW_BACKUP);
    File dir = new File(app.getNoBackupFilesDir(), "choir");
    Exception refusal =
        assertThrows(Exception.class, () -> new Recommender(dir, new byte[32], app.schema()));
    assertEquals(Mobile.CodeWrongKey, Mobile.errorCode(refusal));
    app.wrappingKey = KeyGenerator.getInstance("AES").generateKey();
    assertThrows(AEADBadTagException.class, app::open);
  }

  @Test
  public void erasesAfterTheKeyIsLost() throws Exception {
    answer(BUTTON_NEGATIVE);
    buy("tea", "jam");
    app.restartWithoutKey();
    assertThrows(AssertionError.class, this::openScreen);
    assertEquals(app.getString(R.string.key_lost), ShadowToast.getTextOfLatestToast());
    ShadowToast.reset();

    click(R.id.erase);
    answer(BUTTON_POSITIVE);
    buy("tea");
    assertEquals(1, rows(app.recommender()));
  }

  @Test
  public void leavesAfterTheKeyIsLost() throws Exception {
    app.server = backend.start();
    answer(BUTTON_POSITIVE);
    buy("tea");
    assertTrue(runJob());
    assertNotEquals("", name());
    app.restartWithoutKey();
    assertTrue("training retries", runJob());
    assertThrows("training reset the node", AEADBadTagException.class, app::recommender);

    click(R.id.share);
    assertTrue("leaving retries", runJob());
    assertEquals("", name());
    assertEquals(0, rows(app.recommender()));
  }

  @Test
  public void screenAvoidsTheSystemBars() {
    View layout = (View) screen.findViewById(R.id.erase).getParent();
    layout.dispatchApplyWindowInsets(
        new WindowInsets.Builder()
            .setInsets(WindowInsets.Type.systemBars(), Insets.of(0, 70, 0, 90))
            .build());
    assertEquals(70, layout.getPaddingTop());
    assertEquals(90, layout.getPaddingBottom());
  }

  @Test
  public void trainingNeedsConsentChargerAndUnmeteredNetwork() throws Exception {
    answer(BUTTON_NEGATIVE);
    openScreen();
    assertFalse("asked again", ShadowAlertDialog.getLatestAlertDialog().isShowing());
    assertNull(job());

    click(R.id.share);
    assertNull(job());
    answer(BUTTON_POSITIVE);
    assertTrue(job().isRequireCharging() && job().isPeriodic() && job().isPersisted());
    assertTrue(
        job().getRequiredNetwork().hasCapability(NetworkCapabilities.NET_CAPABILITY_NOT_METERED));
  }

  @Test
  public void membershipFollowsConsent() throws Exception {
    app.server = backend.start();
    assertTrue(runJob());
    assertEquals("enrolled without consent", 0, backend.devices());
    answer(BUTTON_POSITIVE);
    buy("tea");
    runStoppedJob();
    assertEquals("enrolled in a stopped job", 0, backend.devices());
    assertTrue(runJob());
    assertEquals(1, backend.devices());
    final String firstName = name();

    backend.killCoordinator();
    assertFalse("trained offline", runJob());
    click(R.id.share);
    assertFalse(job().isRequireCharging() || job().isPeriodic());
    assertFalse("left offline", runJob());
    backend.startCoordinator("");
    assertTrue(runJob());
    assertEquals(0, backend.devices());

    click(R.id.share);
    answer(BUTTON_POSITIVE);
    assertTrue(job().isRequireCharging());
    assertTrue(runJob());
    assertEquals(1, backend.devices());
    assertNotEquals(firstName, name());
    assertEquals(1, rows(app.recommender()));

    backend.choir("cluster revoke --yes " + name());
    assertTrue("a revoked device retries", runJob());
    assertEquals("a revoked device enrolled again", 0, backend.devices());
  }

  @Test
  public void retriesIfTheShopsServerIsDown() throws Exception {
    app.server = backend.start();
    backend.stop();
    answer(BUTTON_POSITIVE);
    assertFalse(runJob());
  }

  @Test
  public void learnsFromOtherPhonesAndRecommendsOffline() throws Exception {
    app.server = backend.start();
    answer(BUTTON_POSITIVE);
    buyWeekly(app.recommender(), List.of("tea"));
    buy("tea");
    runStoppedJob();
    // Rice, tofu and tea are the best sellers, but lemons go with tea.
    for (int i = 0; i < 9; i++) {
      addPhone(i < 4 ? List.of("tea", "lemons") : List.of("rice", "tofu"));
    }
    // The goal includes the app, so nothing is released without its updates.
    backend.submitJob(otherPhones.size() + 1);
    Instant deadline = Instant.now().plus(Duration.ofMinutes(3));
    while (app.recommender().recommend().isEmpty()) {
      assertTrue(backend.choir("job show recommend"), Instant.now().isBefore(deadline));
      chargeAllPhones();
    }
    JSONObject part = app.recommender().status().getJSONArray("jobs").getJSONObject(0);
    assertTrue(part.toString(), part.getInt("counted") > 0);

    backend.stop();
    openScreen();
    assertTrue(shown(), shown().matches("For you: (tea, lemons|lemons, tea).*"));
    click(R.id.erase);
    answer(BUTTON_POSITIVE);
    assertTrue(shown(), shown().matches("For you: ((rice|tofu|tea)(, |$)){3}"));

    buy("tea");
    app.recommender().close();
    Recommender restarted = app.open();
    otherPhones.add(restarted);
    assertTrue(restarted.recommend().subList(0, 2).contains("lemons"));
  }

  private void addPhone(List<String> weeklyBasket) throws Exception {
    Recommender phone = new Recommender(folder.newFolder(), new byte[32], app.schema());
    otherPhones.add(phone);
    buyWeekly(phone, weeklyBasket);
  }

  /** Adds enough orders that the random split leaves some for training. */
  private static void buyWeekly(Recommender phone, List<String> basket) throws Exception {
    for (int week = 10; week > 0; week--) {
      phone.addPurchase(basket, Instant.now().minus(Duration.ofDays(7 * week)));
    }
  }

  private void chargeAllPhones() throws Exception {
    List<FutureTask<Void>> visits = new ArrayList<>();
    for (Recommender phone : otherPhones) {
      FutureTask<Void> visit = new FutureTask<>(() -> {
        phone.train(app.server, () -> true);
        return null;
      });
      visits.add(visit);
      new Thread(visit).start();
    }
    assertTrue(runJob());
    for (FutureTask<Void> visit : visits) {
      visit.get();
    }
  }

  /** Runs the job as Android would, and returns false if it asks for a retry. */
  private boolean runJob() throws Exception {
    TrainingService service = Robolectric.buildService(TrainingService.class).create().get();
    assertTrue(service.onStartJob(null));
    await(app.networkThread);
    assertTrue(shadowOf(service).getIsJobFinished());
    return !shadowOf(service).getIsRescheduleNeeded();
  }

  /** Unplugs the phone before the job's thread starts, which also pauses the node. */
  private void runStoppedJob() throws Exception {
    CompletableFuture<Void> unplugged = new CompletableFuture<>();
    app.networkThread.execute(unplugged::join);
    TrainingService service = Robolectric.buildService(TrainingService.class).create().get();
    service.onStartJob(null);
    assertTrue(service.onStopJob(null));
    unplugged.complete(null);
    await(app.networkThread);
    settle();
  }

  private JobInfo job() {
    return app.getSystemService(JobScheduler.class).getPendingJob(TrainingService.JOB_ID);
  }

  private void openScreen() throws Exception {
    screen = Robolectric.buildActivity(ShopActivity.class).setup().get();
    settle();
  }

  private void buy(String... items) throws Exception {
    ListView products = screen.findViewById(R.id.products);
    for (String item : items) {
      products.setItemChecked(app.catalogue().indexOf(item), true);
    }
    click(R.id.buy);
  }

  private void click(int view) throws Exception {
    screen.findViewById(view).performClick();
    settle();
  }

  private void answer(int button) throws Exception {
    assertTrue(ShadowAlertDialog.getLatestAlertDialog().isShowing());
    ShadowAlertDialog.getLatestAlertDialog().getButton(button).performClick();
    settle();
  }

  /** Waits until the screen is up to date, and checks that it shows no error. */
  private void settle() throws Exception {
    ShadowLooper.idleMainLooper();
    await(app.localThread);
    ShadowLooper.idleMainLooper();
    assertNull(ShadowToast.getTextOfLatestToast());
  }

  private static void await(ExecutorService thread) throws Exception {
    thread.submit(() -> {}).get(5, TimeUnit.MINUTES);
  }

  private String shown() {
    return screen.<TextView>findViewById(R.id.recommendations).getText().toString();
  }

  private String name() throws Exception {
    return app.recommender().status().getString("name");
  }

  private static int rows(Recommender recommender) throws Exception {
    JSONObject splits = recommender.status().getJSONObject("rows");
    int rows = 0;
    for (String split : (Iterable<String>) splits::keys) {
      rows += splits.getInt(split);
    }
    return rows;
  }
}
