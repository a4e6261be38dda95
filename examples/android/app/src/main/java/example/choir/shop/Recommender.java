package example.choir.shop;

import java.io.File;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.TimeZone;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import mobile.Mobile;
import mobile.Node;
import org.json.JSONArray;
import org.json.JSONObject;

/**
 * The embedded node. Methods may run concurrently, and block, so keep them off the main thread.
 * Only {@link #train} and {@link #leave} use the network.
 */
final class Recommender {
  private static final String TABLE = "purchases";
  private static final String MODEL = "recommend";
  // A device has one customer, so it needs no real id.
  private static final String CUSTOMER = "me";
  // Android may stop a job after ten minutes.
  private static final int WORK_SECONDS = 120;

  private final Node node;

  Recommender(File dir, byte[] key, String schema) throws Exception {
    JSONObject config =
        new JSONObject()
            .put("device", true)
            .put("dir", dir.getPath())
            .put("key", Base64.getEncoder().encodeToString(key))
            .put("zone", TimeZone.getDefault().getID())
            .put("memory", "64MiB");
    node = Mobile.open(config.toString());
    try {
      node.setSchema(schema);
    } catch (Exception e) {
      node.close();
      throw e;
    }
  }

  /** Stores one order, whether or not the device is enrolled. */
  void addPurchase(List<String> items, Instant time) throws Exception {
    String order = UUID.randomUUID().toString();
    JSONObject row =
        new JSONObject()
            .put("order", order)
            .put("customer", CUSTOMER)
            .put("at", time.getEpochSecond());
    StringBuilder rows = new StringBuilder();
    for (String item : items) {
      rows.append(row.put("item", item)).append('\n');
    }
    node.addRows(TABLE, rows.toString(), order);
  }

  /** Returns the likeliest items of the next basket, or none before the first release. */
  List<String> recommend() throws Exception {
    List<String> items = new ArrayList<>();
    String response;
    try {
      response = node.predict(MODEL, new JSONObject().put("customer", CUSTOMER).toString());
    } catch (Exception e) {
      if (hasCode(e, Mobile.CodeNoModel)) {
        return items;
      }
      throw e;
    }
    // The outputs are the items, padded with empty names, and their scores.
    JSONArray names =
        new JSONObject(response).getJSONArray("outputs").getJSONObject(0).getJSONArray("data");
    for (int i = 0; i < names.length() && !names.getString(i).isEmpty(); i++) {
      items.add(names.getString(i));
    }
    return items;
  }

  /**
   * Contributes to open rounds and downloads releases. It enrols the device if that is new, or if
   * its membership has expired. No step starts unless {@code allowed} is true.
   */
  void train(ShopServer server, BooleanSupplier allowed) throws Exception {
    try {
      work(allowed);
    } catch (Exception e) {
      if (!hasCode(e, Mobile.CodeNotEnrolled)) {
        throw e;
      }
      String token = server.fetchToken();
      if (allowed.getAsBoolean()) {
        node.enrol(token);
        work(allowed);
      }
    }
  }

  private void work(BooleanSupplier allowed) throws Exception {
    // In this order, a concurrent call of pause is never undone.
    node.resume();
    if (allowed.getAsBoolean()) {
      node.work(WORK_SECONDS);
    }
  }

  /** Interrupts training. */
  void pause() throws Exception {
    node.pause();
  }

  /** Deletes the purchases. The membership and the model stay. */
  void erase() throws Exception {
    node.erase();
  }

  /** Ends the membership and deletes the model. The purchases stay. */
  void leave() throws Exception {
    node.leave();
  }

  JSONObject status() throws Exception {
    return new JSONObject(node.status());
  }

  void close() throws Exception {
    node.close();
  }

  static boolean hasCode(Exception e, String code) {
    return Mobile.errorCode(e).equals(code);
  }
}
