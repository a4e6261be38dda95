package example.choir.shop;

import android.app.Application;
import android.content.SharedPreferences;
import android.util.Log;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.security.GeneralSecurityException;
import java.security.Key;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.function.Predicate;
import org.json.JSONArray;
import org.json.JSONException;
import org.json.JSONObject;

/** Holds what the screen and the training job share: the node, and the user's consent. */
public class ShopApp extends Application {
  static final String TAG = "Shop";
  private static final String CONSENT = "consent";
  private static final String NODE_DIR = "choir";
  private static final String KEY_FILE = "storage.key";

  // With two threads, a purchase never waits for the network.
  final ExecutorService localThread = Executors.newSingleThreadExecutor();
  final ExecutorService networkThread = Executors.newSingleThreadExecutor();

  Recommender recommender; // null until the node is open

  /** Opens the node on first use. It stays open until Android kills the process. */
  synchronized Recommender recommender() throws Exception {
    if (recommender == null) {
      recommender = open();
    }
    return recommender;
  }

  /**
   * Opens the node for erasing or leaving, which must work even if the key is lost. In that case it
   * deletes the unreadable files and returns an empty node. The old membership then expires,
   * because nothing can sign its withdrawal.
   */
  synchronized Recommender recommenderOrReset(Predicate<Exception> keyIsLost) throws Exception {
    try {
      return recommender();
    } catch (GeneralSecurityException e) {
      if (!keyIsLost.test(e)) {
        throw e;
      }
    }
    // In this order, a reset that is interrupted can be repeated.
    deleteTree(new File(getNoBackupFilesDir(), NODE_DIR));
    deleteWrappingKey();
    deleteTree(new File(getNoBackupFilesDir(), KEY_FILE));
    return recommender();
  }

  private static void deleteTree(File root) throws IOException {
    File[] children = root.listFiles();
    if (children != null) {
      for (File child : children) {
        deleteTree(child);
      }
    }
    Files.deleteIfExists(root.toPath());
  }

  Recommender open() throws Exception {
    // Android omits this directory from cloud backups and from transfers to another phone.
    File dir = getNoBackupFilesDir();
    byte[] key = StorageKey.load(new File(dir, KEY_FILE), wrappingKey());
    return new Recommender(new File(dir, NODE_DIR), key, schema());
  }

  Key wrappingKey() throws GeneralSecurityException, IOException {
    return StorageKey.wrappingKey();
  }

  void deleteWrappingKey() throws GeneralSecurityException, IOException {
    StorageKey.deleteWrappingKey();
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
