package example.choir.shop;

import java.security.GeneralSecurityException;
import java.security.Key;
import javax.crypto.KeyGenerator;
import javax.crypto.spec.SecretKeySpec;

/** The app with a local shop server, and a software key because Robolectric has no Keystore. */
public final class TestApp extends ShopApp {
  ShopServer server;
  Key wrappingKey = new SecretKeySpec(new byte[32], "AES");

  @Override
  Key wrappingKey() {
    return wrappingKey;
  }

  @Override
  void deleteWrappingKey() throws GeneralSecurityException {
    wrappingKey = KeyGenerator.getInstance("AES").generateKey();
  }

  /** Simulates a new process on a phone whose Keystore has lost its key. */
  void restartWithoutKey() throws Exception {
    recommender().close();
    recommender = null;
    deleteWrappingKey();
  }

  @Override
  ShopServer server() {
    return server;
  }
}
