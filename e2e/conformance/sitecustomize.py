"""Makes the Python processes of tests cheaper. Python imports it if it is on PYTHONPATH.

The frameworks create so many objects that the collector takes much of an import and an exit.
"""

import atexit
import gc

gc.set_threshold(200_000)
atexit.register(gc.freeze)
