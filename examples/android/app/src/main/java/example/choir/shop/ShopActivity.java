package example.choir.shop;

import android.app.Activity;
import android.app.AlertDialog;
import android.os.Bundle;
import android.widget.ArrayAdapter;
import android.widget.CheckBox;
import android.widget.ListView;
import android.widget.TextView;
import android.widget.Toast;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;

/** The only screen: recommendations, the products, and the privacy controls. */
public final class ShopActivity extends Activity {
  private static final int SHOWN_ITEMS = 3;

  private ShopApp app;
  private List<String> catalogue;
  private ListView products;
  private CheckBox share;

  private interface Action {
    void run() throws Exception;
  }

  @Override
  protected void onCreate(Bundle state) {
    super.onCreate(state);
    setContentView(R.layout.shop);
    app = (ShopApp) getApplication();
    catalogue = app.catalogue();
    products = findViewById(R.id.products);
    products.setAdapter(
        new ArrayAdapter<>(this, android.R.layout.simple_list_item_multiple_choice, catalogue));
    findViewById(R.id.buy).setOnClickListener(view -> buy());
    findViewById(R.id.erase).setOnClickListener(view -> confirmErasure());
    share = findViewById(R.id.share);
    share.setChecked(app.hasConsent());
    share.setOnClickListener(view -> {
      if (app.hasConsent()) {
        setConsent(false);
      } else {
        askForConsent();
      }
    });
    if (app.hasConsent()) {
      // Android drops the jobs of an app that was force-stopped.
      TrainingService.scheduleTraining(this);
    } else if (!app.askedForConsent()) {
      askForConsent();
    }
  }

  @Override
  protected void onResume() {
    super.onResume();
    refreshAfter(() -> {});
  }

  private void buy() {
    List<String> basket = new ArrayList<>();
    for (int i = 0; i < catalogue.size(); i++) {
      if (products.isItemChecked(i)) {
        basket.add(catalogue.get(i));
        products.setItemChecked(i, false);
      }
    }
    if (!basket.isEmpty()) {
      refreshAfter(() -> app.recommender().addPurchase(basket, Instant.now()));
    }
  }

  private void confirmErasure() {
    new AlertDialog.Builder(this)
        .setMessage(R.string.erase_question)
        .setPositiveButton(R.string.erase, (dialog, button) -> erase())
        .setNegativeButton(android.R.string.cancel, null)
        .show();
  }

  private void erase() {
    refreshAfter(() -> app.recommenderOrReset(StorageKey::mayBeLost).erase());
  }

  private void askForConsent() {
    share.setChecked(false);
    new AlertDialog.Builder(this)
        .setTitle(R.string.share)
        .setMessage(R.string.consent)
        .setPositiveButton(R.string.agree, (dialog, button) -> setConsent(true))
        .setNegativeButton(R.string.decline, (dialog, button) -> setConsent(false))
        .show();
  }

  private void setConsent(boolean given) {
    app.setConsent(given);
    share.setChecked(given);
  }

  /** Runs an action off the main thread, and then shows the current recommendations. */
  private void refreshAfter(Action action) {
    app.localThread.execute(() -> {
      try {
        action.run();
        List<String> items = app.recommender().recommend();
        runOnUiThread(() -> show(items));
      } catch (Exception e) {
        String message =
            StorageKey.mayBeLost(e)
                ? getString(R.string.key_lost)
                : getString(R.string.failed, e.getMessage());
        runOnUiThread(() -> Toast.makeText(this, message, Toast.LENGTH_LONG).show());
      }
    });
  }

  private void show(List<String> recommended) {
    List<String> items = recommended.isEmpty() ? catalogue : recommended;
    int title = recommended.isEmpty() ? R.string.featured : R.string.recommended;
    String names = String.join(", ", items.subList(0, Math.min(SHOWN_ITEMS, items.size())));
    this.<TextView>findViewById(R.id.recommendations).setText(getString(title, names));
  }
}
