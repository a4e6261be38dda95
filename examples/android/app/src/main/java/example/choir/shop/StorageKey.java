package example.choir.shop;

import android.security.keystore.KeyGenParameterSpec;
import android.security.keystore.KeyPermanentlyInvalidatedException;
import android.security.keystore.KeyProperties;
import android.util.AtomicFile;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.Key;
import java.security.KeyStore;
import java.security.SecureRandom;
import java.security.UnrecoverableKeyException;
import javax.crypto.AEADBadTagException;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;
import javax.crypto.spec.GCMParameterSpec;

/**
 * The key that encrypts the node's rows. The Android Keystore does not export its keys, so one of
 * them wraps a random key that the app can pass to the node.
 */
final class StorageKey {
  private static final String KEYSTORE = "AndroidKeyStore";
  private static final String ALIAS = "choir";
  private static final String CIPHER = "AES/GCM/NoPadding";
  private static final int KEY_BYTES = 32;
  private static final int NONCE_BYTES = 12;
  private static final int TAG_BITS = 128;

  private StorageKey() {}

  /** Returns the Keystore's key. It works while the screen is locked, as training requires. */
  static Key wrappingKey() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance(KEYSTORE);
    store.load(null);
    Key key = store.getKey(ALIAS, null);
    if (key != null) {
      return key;
    }
    int purposes = KeyProperties.PURPOSE_ENCRYPT | KeyProperties.PURPOSE_DECRYPT;
    KeyGenerator generator = KeyGenerator.getInstance(KeyProperties.KEY_ALGORITHM_AES, KEYSTORE);
    generator.init(
        new KeyGenParameterSpec.Builder(ALIAS, purposes)
            .setKeySize(KEY_BYTES * Byte.SIZE)
            .setBlockModes(KeyProperties.BLOCK_MODE_GCM)
            .setEncryptionPaddings(KeyProperties.ENCRYPTION_PADDING_NONE)
            .build());
    return generator.generateKey();
  }

  /** Deletes the Keystore's key, so that its next use creates a new one. */
  static void deleteWrappingKey() throws GeneralSecurityException, IOException {
    KeyStore store = KeyStore.getInstance(KEYSTORE);
    store.load(null);
    store.deleteEntry(ALIAS);
  }

  /** Reports whether an exception means that the Keystore's key was replaced or is unusable. */
  static boolean isLost(Exception e) {
    return e instanceof AEADBadTagException || e instanceof KeyPermanentlyInvalidatedException;
  }

  /** Also accepts a failure that may be temporary, so only the user may act on it. */
  static boolean mayBeLost(Exception e) {
    return isLost(e) || e instanceof UnrecoverableKeyException;
  }

  /** Unwraps the key in a file, which it creates on first use. */
  static byte[] load(File path, Key wrappingKey) throws GeneralSecurityException, IOException {
    AtomicFile file = new AtomicFile(path);
    if (path.length() == 0) {
      create(file, wrappingKey);
    }
    byte[] stored = file.readFully();
    Cipher cipher = Cipher.getInstance(CIPHER);
    cipher.init(
        Cipher.DECRYPT_MODE, wrappingKey, new GCMParameterSpec(TAG_BITS, stored, 0, NONCE_BYTES));
    return cipher.doFinal(stored, NONCE_BYTES, stored.length - NONCE_BYTES);
  }

  private static void create(AtomicFile file, Key wrappingKey)
      throws GeneralSecurityException, IOException {
    byte[] key = new byte[KEY_BYTES];
    new SecureRandom().nextBytes(key);
    Cipher cipher = Cipher.getInstance(CIPHER);
    cipher.init(Cipher.ENCRYPT_MODE, wrappingKey);
    try (FileOutputStream out = file.startWrite()) {
      out.write(cipher.getIV());
      out.write(cipher.doFinal(key));
      file.finishWrite(out);
    }
  }
}
