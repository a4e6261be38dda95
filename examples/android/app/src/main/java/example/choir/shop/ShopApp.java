package example.choir.shop;

import android.app.Application;
import android.content.SharedPreferences;
import android.util.Log;
import java.io.File;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.Key;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.json.JSONArray;
import org.json.JSONException;
import org.json.JSONObject;

/** Holds what the screen and the training job share: the node, and the user's consent. */
public class ShopApp extends Application {
  static final String TAG = "Shop";
  private static final String CONSENT = "consent";

  // With two threads, a purchase never waits for the network.
  final ExecutorService localThread = Executors.newSingleThreadExecutor();
  final ExecutorService networkThread = Executors.newSingleThreadExecutor();

  private Recommender recommender;

  /** Opens the node on first use. It stays open until Android kills the process. */
  synchronized Recommender recommender() throws Exception {
    if (recommender == null) {
      recommender = open();
    }
    return recommender;
  }

  Recommender open() throws Exception {
    // Android omits this directory from cloud backups and from transfers to another phone.
    File dir = getNoBackupFilesDir();
    byte[] key = StorageKey.load(new File(dir, "storage.key"), wrappingKey());
    return new Recommender(new File(dir, "choir"), key, schema());
  }

  Key wrappingKey() throws GeneralSecurityException, IOException {
    return StorageKey.wrappingKey();
  }

  ShopServer server() {
    return new ShopServer(getString(R.string.token_url));
  }

  String schema() throws IOException {
    try (Scanner file = new Scanner(getAssets().open("schema.json"), "UTF-8")) {
      return file.useDelimiter("\\A").next();
    }
  }

  /** Returns the products, which this small shop takes from the schema's last column. */
  List<String> catalogue() {
    try {
      JSONArray columns = new JSONObject(schema()).getJSONArray("columns");
      JSONArray names = columns.getJSONObject(columns.length() - 1).getJSONArray("categories");
      List<String> products = new ArrayList<>();
      for (int i = 0; i < names.length(); i++) {
        products.add(names.getString(i));
      }
      return products;
    } catch (IOException | JSONException e) {
      throw new IllegalStateException("read the catalogue in schema.json", e);
    }
  }

  boolean askedForConsent() {
    return preferences().contains(CONSENT);
  }

  boolean hasConsent() {
    return preferences().getBoolean(CONSENT, false);
  }

  /** Records the user's choice. A withdrawal stops training at once, even offline. */
  void setConsent(boolean given) {
    boolean withdrawn = hasConsent() && !given;
    preferences().edit().putBoolean(CONSENT, given).commit();
    if (given) {
      TrainingService.scheduleTraining(this);
    } else if (withdrawn) {
      pauseTraining();
      TrainingService.scheduleLeaving(this);
    }
  }

  void pauseTraining() {
    localThread.execute(() -> {
      try {
        recommender().pause();
      } catch (Exception e) {
        Log.w(TAG, "pause training", e);
      }
    });
  }

  private SharedPreferences preferences() {
    return getSharedPreferences("shop", MODE_PRIVATE);
  }
}
